# All hosts collude, and take a new account when they are caught. They spoil just more
# than the statement allows. The publisher comes afterwards, and has time only for the floor of its sample.
hosts: 20
tasks: 30
task_seconds: 300
publisher: absent
publisher_cores: 1
extreme_rows: 0
groups:
  - {share: 1, aims_at: floor, lifetime: {results: 1e9}}
