# What does the mean handwritten digit look like, for each of the ten?
# 1,797 images, 100 lines a task: 18 tasks; README.md says what must come out.
name: means
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: tally.wasm
split:
  lines: {file: ../digits/digits.csv, per_task: 100, path: digits.csv}
check: {replicate: 2}
limits: {work: 1G, memory: 32MiB, output: 1MiB, wall: 1m, deadline: 10m}
seed: 1
reduce:
  program: means.wasm
  fan_in: 8
collect: files
columns: [digit, count, pixel*]
