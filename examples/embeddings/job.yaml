name: embeddings
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: requests.jsonl
models: [sentence-transformers/all-MiniLM-L6-v2]
