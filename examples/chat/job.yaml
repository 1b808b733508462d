name: chat
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: requests.jsonl
models: [HuggingFaceTB/SmolLM2-135M-Instruct]
