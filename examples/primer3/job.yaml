# Which primers would copy each of 660 pieces of DNA? 3 pieces a task: 220 tasks.
# cluster.sh makes the program and the templates, and puts this file beside them.
name: primer3
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: primer3_core.wasm
split:
  lines: {file: templates.txt, per_task: 9} # a record has three lines
stdin: templates.txt
check: {replicate: 2}
limits: {work: 100G, memory: 256MiB, output: 1MiB, wall: 5m, deadline: 30m}
collect: concat
