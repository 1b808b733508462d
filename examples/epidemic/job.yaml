name: epidemic
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: sir.py
args: ["{beta}", "{seed}", "{gamma}"]
split:
  grid:
    beta: {from: 0.05, to: 0.5, step: 0.05}
    gamma: [0.1, 0.2]
    seed: 1..5
collect: table
reuse: yes
