# Which settings train the best small network for handwritten digits?
# 3 x 4 x 2 x 3 = 72 tasks, one a setting; README.md says what must come out.
name: digits
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: train.wasm
args: ["{hidden}", "{rate}", "{decay}", "{seed}"]
inputs: [digits.csv]
split:
  grid:
    hidden: [16, 32, 48]
    rate: [0.02, 0.05, 0.1, 0.2]
    decay: [0.0001, 0.001]
    seed: [1, 2, 3]
check: {replicate: 2}
limits: {work: 20G, memory: 64MiB, output: 1MiB, wall: 10m, deadline: 30m}
seed: 1
reduce:
  program: rank.wasm
  fan_in: 16
collect: files
columns: [hidden, rate, decay, seed, train_accuracy, test_accuracy, loss]
