# A tenth of all hosts gives the same wrong answer to a tenth of the tasks.
groups:
  - {name: ring, share: 0.10, cheat: 0.1, answers: common}
