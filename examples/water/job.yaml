project: examples
public: yes # everyone can read this job; remove this line to keep yours private
program: step.sh
requirements: environment.yml
args: ["{seed}", "{step}"]
inputs: [md.mdp, topol.top, {path: start.cpt, column: start}]
results: [md.cpt, stdout]
