project: examples
program: analysis.py
inputs:
  - {path: digits.csv, file: ../digits/digits.csv}
args: ["{trees}"]
split: {grid: {trees: [5, 20]}}
