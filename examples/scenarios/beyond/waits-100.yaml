# All hosts collude, and take a new account when they are caught. They spoil just more
# than the statement allows. The publisher waits, and has time for its full sample.
hosts: 2
tasks: 100
task_seconds: 300
referee: none
extreme_rows: 0
groups:
  - {share: 1, aims_at: full, lifetime: {results: 1e9}}
