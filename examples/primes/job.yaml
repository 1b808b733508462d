# How many primes and twin primes are there below a hundred million?
# 50 tasks of two million numbers; README.md says what must come out.
name: primes
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: count.wasm
args: ["{from}", "{to}"]
split:
  range: {from: 0, to: 100000000, step: 2000000}
check: {replicate: 2}
limits: {work: 20G, memory: 64MiB, output: 1MiB, wall: 10m, deadline: 30m}
seed: 1
reduce:
  program: sum.wasm
  fan_in: 16
collect: concat
columns: [from, to, primes, twins]
