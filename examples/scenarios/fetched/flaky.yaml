# The same job, where a quarter of the hosts err so often that votes use up the targeted checks.
hosts: 200
tasks: 1000
task_seconds: 300
publisher: absent
groups:
  - {name: flaky, share: 0.25, cheat: 0.2, answers: own}
