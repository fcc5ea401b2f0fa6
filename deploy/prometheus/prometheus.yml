# Scrapes one API address. Any API process serves the series of the whole cluster.
global:
  scrape_interval: 30s
rule_files:
  - drvs.rules.yml
scrape_configs:
  - job_name: drvs
    metrics_path: /api/v1/metrics
    authorization:
      credentials_file: drvs.token
    static_configs:
      - targets: ["127.0.0.1:3000"]
  # Request times and counters of each API process: list them all.
  - job_name: drvs-api
    static_configs:
      - targets: ["127.0.0.1:3000"]
