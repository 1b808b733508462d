project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: search.py
requirements: requirements.txt
args: ["{kernel}"]
split: {grid: {kernel: [rbf, poly]}}
collect: table
