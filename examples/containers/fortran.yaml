# Do simulated comets keep to Kepler's third law? Two comets a task.
name: fortran
project: examples
public: yes # everyone can read this job; remove this line to keep yours private
image: fortran.tar
command: [orbits]
split:
  lines: {file: comets.txt, per_task: 2}
stdin: comets.txt
collect: concat
