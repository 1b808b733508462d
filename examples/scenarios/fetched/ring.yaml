# The same job, where a tenth of the hosts collude on a tenth of the tasks.
hosts: 200
tasks: 1000
task_seconds: 300
publisher: absent
groups:
  - {name: ring, share: 0.1, cheat: 0.1, answers: common}
