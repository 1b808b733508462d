# A network of 8-bit integers learns to read digits by mutation and selection.
# examples/mnist/fetch.sh gets the data; README.md says what must come out.
name: evolution
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
rounds: 60
program: compete.wasm
args: ["{round}", "{index}", "4096"] # images on which a task's mutants compete
inputs:
  - {path: train-images, file: ../mnist/data/train-images}
  - {path: train-labels, file: ../mnist/data/train-labels}
split: {range: {to: 8, step: 1}}
check: {replicate: 2}
limits: {work: 20G, memory: 64MiB, output: 2MiB, wall: 5m, deadline: 10m}
reduce:
  program: update.wasm
  args: ["{round}", "8", "0.97"] # learning rate, and its factor from round to round
  inputs:
    - {path: test-images, file: ../mnist/data/test-images}
    - {path: test-labels, file: ../mnist/data/test-labels}
