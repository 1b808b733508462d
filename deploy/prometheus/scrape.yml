# How Prometheus reads a cluster's coordinators: put this into prometheus.yml.
#
# It needs two files from the data folder of any node; they fit all nodes of a cluster:
#
#   sudo install -m 600 -o prometheus /var/lib/sheaf/metrics-token /etc/prometheus/sheaf-metrics-token
#   sudo install -m 644 /var/lib/sheaf/authority.pem /etc/prometheus/sheaf-authority.pem
rule_files:
  - sheaf-alerts.yml
scrape_configs:
  - job_name: sheaf
    scrape_interval: 15s
    # Nodes that listen on loopback speak plain HTTP: for them, leave out scheme and tls_config.
    scheme: https
    tls_config:
      # Asking for this name gets the cluster's own certificate, even from a node that has a public one.
      # Behind a proxy, or with --tls-cert from an authority that the node does not trust, leave out both lines.
      server_name: localhost
      ca_file: /etc/prometheus/sheaf-authority.pem
    authorization:
      credentials_file: /etc/prometheus/sheaf-metrics-token
    static_configs:
      - targets: ["one.example.org:7710", "two.example.org:7710", "three.example.org:7710"]
