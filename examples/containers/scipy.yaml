# How well do noisy counts tell the rates of a predator and its prey? One fit a task.
name: scipy
project: examples
image: scipy.tar
inputs: [cycles.py]
command: [python3, cycles.py, "{seed}"]
split: {grid: {seed: 1..4}}
compare: {numeric: {rel: 1e-4}} # OpenBLAS rounds differently on different processors
collect: concat
