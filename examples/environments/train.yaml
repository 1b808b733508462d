project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: train.py
args: ["{rate}"]
split: {grid: {rate: [0.01, 0.03]}}
collect: table
