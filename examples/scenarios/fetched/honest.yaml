# An ordinary job with default settings: 1,000 tasks of five minutes, for which nobody waits.
hosts: 200
tasks: 1000
task_seconds: 300
publisher: absent
