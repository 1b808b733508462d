project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: bootstrap.R
requirements: environment.yml
args: ["{seed}"]
split: {grid: {seed: 1..2}}
collect: table
