project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: ising.py
requirements: requirements.txt
args: [--temperature, "{temperature}"]
split: {grid: {temperature: [2.0, 2.6]}}
collect: table
