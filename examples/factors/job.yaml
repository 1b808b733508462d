# The prime factors of 2,000 numbers with 13 digits: hard to find, quick to check.
# 100 tasks of 20 numbers; README.md says what must come out.
name: factors
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: factor.wasm
args: ["{from}", "{to}"]
split:
  range: {from: 1000000000000, to: 1000000002000, step: 20}
check: {proof: verify.wasm}
limits: {work: 20G, memory: 64MiB, output: 1MiB, wall: 10m, deadline: 30m}
seed: 1
collect: concat
columns: [number, factor*]
