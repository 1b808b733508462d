# How much does a bootstrap's interval depend on its random numbers? One interval a task.
name: r
project: examples
image: r.tar
inputs: [bootstrap.R]
command: [Rscript, bootstrap.R, "{seed}"]
split: {grid: {seed: 1..4}}
collect: concat
