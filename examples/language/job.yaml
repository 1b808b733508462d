# Is a sentence of Jane Austen's positive or negative? ask.py writes the requests.
name: language
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: requests.jsonl
models: [model.gguf]
check: {replicate: 2} # cluster.sh compares volunteers; without this line, most answers are computed once
