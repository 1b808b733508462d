# Is a sentence of Jane Austen's positive or negative? ask.py writes the requests.
name: language
project: examples
program: requests.jsonl
models: [model.gguf]
