# This prometheus.yml fragment scrapes the provision daemons with the read-only token
# (admin.readTokenFile in provision.yaml).
global:
  scrape_interval: 30s

rule_files:
- alerts.yaml

scrape_configs:
- job_name: provision
  scheme: https
  authorization:
    type: Bearer
    credentials_file: /etc/prometheus/provision-read.token
  tls_config:
    # The CA that signed admin.certFile. Omit it if the host already trusts it.
    ca_file: /etc/prometheus/provision-ca.pem
  static_configs:
  # List every controller, including the standbys.
  - targets: ['10.0.0.10:9090', '10.0.0.11:9090']
