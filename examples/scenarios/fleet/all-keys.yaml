# Every key of a scenario for sheaf-lab sim fleet, each with the value that holds where a file
# does not name it.
days: 1
seed: 1
leads: 0                   # hours until another coordinator leads; 0: the same one always does
floors: {newcomer: 0.1, education: 0.05, civic: 0.05, guest: 0.01}  # shares of the fleet
lent_minutes: 60           # how long a task may run that uses what a class leaves
carbon: {}                 # {DE: 250}: grams of CO2e per kWh; or a list of 24 or 48, for the hours or half-hours of the day in UTC
hosts:
  - region: ""             # that their owners declare: DE, US-CAL-CISO
    count: 1000
    cores: 4
    speed: 1               # 2: tasks take half as long as their project says
    spread: 0.3            # speeds differ by up to this share
    memory: 2048           # MiB that one task may have
    watts: 8               # of a core that computes
    online: always         # always | {from: 18, hours: 6}, in UTC; each host's hours differ by up to one from these
    owner: ""              # a name: all of them belong to this one person
    names: 1               # accounts that the owner has
    networks: 1            # networks that the owner's hosts come from
projects:
  - name: project
    class: open            # open | newcomer | education | civic | guest
    count: 1               # so many such projects, each of an account of its own
    names: 1               # one person splits the work over so many accounts; they are guests unless a class is given
    parts: 1               # an account splits the work over so many projects
    jobs: 1                # a job is split into so many
    tasks: 1000            # of a job
    load: 0                # in place of "tasks": work asked for, as a share of what the fleet can do
    minutes: 15            # that a task takes
    spread: 0.3            # standard deviation of the logarithm of that
    wall: 60               # minutes that a task may take, as declared; by default four times "minutes"
    memory: 512            # MiB that a task may have
    from: 0                # hours until the first job; with "every", until the first may come
    every: 0               # hours between jobs, on average; 0: there is one job
    slack: 0               # hours that each job may wait for cleaner power
    rhythm: 0              # 0.8: so much more often at 15:00 UTC, and so much less often at 3:00
    check: {replicate: 1}  # bound | {replicate: 2}
