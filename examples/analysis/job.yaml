project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: analysis.py
inputs:
  - {path: digits.csv, file: ../digits/digits.csv}
args: ["{trees}"]
split: {grid: {trees: [5, 20]}}
