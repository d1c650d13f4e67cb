# An example Prometheus configuration for three Millrace hosts. Replace the targets and the token with your own.
# `millrace cluster init` writes a complete one.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - recording-rules.yml
  - alerts.yml

# The rules and the dashboard expect job names that start with "millrace".
# Give each cluster its own value of the label "cluster".
scrape_configs:
  - job_name: millrace
    authorization:
      credentials: THE-TOKEN-IN-METRICS.TOKEN
    static_configs:
      # List every node: consumer lag combines series from different nodes.
      - targets: ["host1:9644", "host2:9644", "host3:9644"]
        labels:
          cluster: main

  - job_name: millrace-worker
    authorization:
      credentials: THE-TOKEN-IN-METRICS.TOKEN
    static_configs:
      - targets: ["host1:9645", "host2:9645", "host3:9645"]
        labels:
          cluster: main
