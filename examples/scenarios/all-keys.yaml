# Every key of a scenario for sheaf-lab sim trust, each with the value that holds where a
# file does not name it. The one difference: a file without "groups" has honest hosts only.
hosts: 10000
tasks: 1000000
task_seconds: 100          # on average; it decides how much of a sample fits into its time budget
epsilon: 0.001             # wrong results that are tolerated; without "check", naming it means check: bound
seed: 1                    # the same file and seed give the same figures
publisher: waits           # waits | absent: nobody referees the job, and the publisher samples its final results
sample: default            # default | bound: large enough to show epsilon, as with check: bound | off
publisher_cores: 4
extreme_rows: 10           # of the job's table, which the publisher recomputes beside its draw
referee: full              # a machine beside a waiting publisher's: full | none | {share: 0.0005} of all executions
output_bits: 256           # 1: a yes/no answer, so all wrong answers are the same
segments: 0                # 64: results carry saved states, so a referee runs 1/64 of a disputed task
check: default             # default: that of a job file which names none | bound | {replicate: 2} | boinc
abandon_rate: 0            # share of assignments that are never returned; they expire
audit_delay: 1             # results per host before the check of another's result is returned
speed: uniform             # uniform: within 20 % of the mean | {heavy_tail: 5}: the exponent of a Pareto distribution
honest: none               # none | {results: 8, share: 0.7}: so many honest hosts leave after so many results;
                           # a newcomer replaces each, unless you add for_good: true
groups:
  - name: ring
    share: 0.10            # of all hosts
    cheat: 0.1             # share of its results that are wrong, among those that it targets
    aims_at: none          # none | floor | full: instead, it spoils one task more than a sample of that size allows
    answers: common        # common: all its hosts give the same wrong answer | own
    targets: all           # all | {every: 10}: tasks whose hash is 0 modulo 10
    wake: 0                # honest for so many results | {between: [0, 100]}: drawn for each host
    lifetime: none         # none | {results: 5} | {mean: 12}: then it takes another identity
    joins: 0               # share of the job that is done when it appears
    leaves: 1              # share of the job that is done when honest newcomers take its place
    fastest: false         # it has the fastest hosts
    networks: many         # number of /24 networks; hosts of one network do not check each other
    drift: none            # none | {high: 0.05, low: 0, every: 50}: "cheat" alternates after so many results
    returns_only_mates: false # half of it gives back every task on which no other of its hosts has voted
    reads_strata: false    # it knows the checking rates, and lies only where they are lowest
    instant: false         # its wrong answers take almost no time, so it gets far more than its share of the tasks
    engine: same           # same | other: honest, but its processor's engine errs in the share "cheat" of all tasks
