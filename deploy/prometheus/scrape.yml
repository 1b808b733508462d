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
      # For the cluster's own certificates. With --acme or a public certificate, leave out tls_config.
      ca_file: /etc/prometheus/sheaf-authority.pem
    authorization:
      credentials_file: /etc/prometheus/sheaf-metrics-token
    static_configs:
      # Each node under the host of its --advertise: that is the name in its certificate.
      - targets: ["one.example.org:7710", "two.example.org:7710", "three.example.org:7710"]
