# Ten clients teach one network to read digits, each with its own tenth of the images.
# examples/mnist/fetch.sh gets the data; README.md says what must come out.
name: federated
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
rounds: 24
program: train.wasm
args: ["{round}", "{index}", "10", "1", "32", "0.4"] # clients, epochs, batch size, learning rate
inputs:
  - {path: train-images, file: ../mnist/data/train-images}
  - {path: train-labels, file: ../mnist/data/train-labels}
split: {range: {to: 10, step: 1}}
check: {replicate: 2}
limits: {work: 20G, memory: 64MiB, output: 1MiB, wall: 5m, deadline: 10m}
reduce:
  program: average.wasm
  inputs:
    - {path: test-images, file: ../mnist/data/test-images}
    - {path: test-labels, file: ../mnist/data/test-labels}
