# The required values, and sizes that fit on one small node.
image: {repository: localhost/sheaf}
volunteers:
  enabled: true
  join: https://sheaf-coordinator-0:7710
  allow: [all]
  accountSecret: sheaf-account
  resources:
    requests: {cpu: 200m}
    limits: {cpu: 1, memory: 1Gi}
coordinators:
  enabled: true
  keySecret: sheaf-cluster
  antiAffinity: preferred
  resources:
    requests: {cpu: 200m}
