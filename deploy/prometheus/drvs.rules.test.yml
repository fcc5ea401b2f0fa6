# promtool test rules drvs.rules.test.yml
rule_files: [drvs.rules.yml]
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="drvs"}'
        values: "1 0x9"
    alert_rule_test:
      - { eval_time: 2m, alertname: DrvsApiDown, exp_alerts: [] }
      - eval_time: 4m
        alertname: DrvsApiDown
        exp_alerts:
          - exp_labels: { severity: critical, job: drvs }
            exp_annotations: { summary: "The API cannot be scraped. Check it, and the token." }
  - interval: 1m
    input_series:
      - series: 'drvs_node_up{node="a"}'
        values: "1 0x9"
      - series: 'drvs_node_off{node="a"}'
        values: "0x10"
      - series: 'drvs_node_up{node="b"}'
        values: "0x10"
      - series: 'drvs_node_off{node="b"}'
        values: "1x10"
    alert_rule_test:
      - { eval_time: 2m, alertname: DrvsNodeDown, exp_alerts: [] }
      - eval_time: 4m
        alertname: DrvsNodeDown
        exp_alerts:
          - exp_labels: { severity: critical, node: a }
            exp_annotations: { summary: "a sends no heartbeats." }
  - interval: 1m
    input_series:
      - series: 'drvs_node_disk_used_bytes{node="a"}'
        values: "90x10 91x20"
      - series: 'drvs_node_disk_host_bytes{node="a"}'
        values: "100x31"
    alert_rule_test:
      - { eval_time: 15m, alertname: DrvsNodeDiskFull, exp_alerts: [] }
      - eval_time: 25m
        alertname: DrvsNodeDiskFull
        exp_alerts:
          - exp_labels: { severity: warning, node: a }
            exp_annotations: { summary: "The disk of a is over 90 % full." }
  - interval: 1m
    input_series:
      - series: 'drvs_drvm_state{tenant="fisica", drvm="aula", state="degraded"}'
        values: "1x3 0x9"
      - series: 'drvs_drvm_state{tenant="fisica", drvm="aula", state="failed"}'
        values: "0x3 1x9"
      - series: 'drvs_drvm_state{tenant="fisica", drvm="other", state="stopped"}'
        values: "1x13"
    alert_rule_test:
      - { eval_time: 4m, alertname: DrvsDrvmDegraded, exp_alerts: [] }
      - eval_time: 6m
        alertname: DrvsDrvmDegraded
        exp_alerts:
          - exp_labels: { severity: critical, tenant: fisica, drvm: aula }
            exp_annotations: { summary: "fisica~aula is degraded or has failed." }
  - interval: 1m
    input_series:
      - series: 'drvs_drvm_protected{tenant="fisica", drvm="aula"}'
        values: "1x5 0x30"
    alert_rule_test:
      - { eval_time: 15m, alertname: DrvsDrvmUnprotected, exp_alerts: [] }
      - eval_time: 25m
        alertname: DrvsDrvmUnprotected
        exp_alerts:
          - exp_labels: { severity: warning, tenant: fisica, drvm: aula }
            exp_annotations: { summary: "fisica~aula would not survive the loss of a node." }
  - interval: 4m
    input_series:
      - series: 'drvs_drvm_backup_timestamp_seconds{tenant="fisica", drvm="aula"}'
        values: "0x1200"
      - series: 'drvs_drvm_state{tenant="fisica", drvm="aula", state="running"}'
        values: "1x1200"
      - series: 'drvs_drvm_backup_timestamp_seconds{tenant="fisica", drvm="other"}'
        values: "0x1200"
      - series: 'drvs_drvm_state{tenant="fisica", drvm="other", state="running"}'
        values: "0x1200"
    alert_rule_test:
      - { eval_time: 71h, alertname: DrvsDrvmBackupOld, exp_alerts: [] }
      - eval_time: 73h
        alertname: DrvsDrvmBackupOld
        exp_alerts:
          - exp_labels: { severity: warning, tenant: fisica, drvm: aula }
            exp_annotations: { summary: "fisica~aula has no recent backup." }
  - interval: 4m
    input_series:
      - series: "drvs_control_plane_backup_timestamp_seconds"
        values: "0x800"
    alert_rule_test:
      - { eval_time: 48h, alertname: DrvsControlPlaneBackupOld, exp_alerts: [] }
      - eval_time: 50h
        alertname: DrvsControlPlaneBackupOld
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations: { summary: "The control plane has no recent backup." }
  # Two expire in 21 days and 10 minutes, and that of the site is renewed after 30 minutes.
  - interval: 1m
    input_series:
      - series: 'drvs_certificate_expiry_timestamp_seconds{kind="site", name="a"}'
        values: "1815000x30 7776000x10"
      - series: 'drvs_certificate_expiry_timestamp_seconds{kind="api-authority"}'
        values: "1815000x40"
    alert_rule_test:
      - { eval_time: 15m, alertname: DrvsCertificateExpiring, exp_alerts: [] }
      - eval_time: 25m
        alertname: DrvsCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: critical, kind: site, name: a }
            exp_annotations: { summary: "The site certificate of a expires within 21 days. See drvs doctor." }
          - exp_labels: { severity: critical, kind: api-authority }
            exp_annotations:
              { summary: "The api-authority certificate expires within 21 days. See drvs doctor." }
      - eval_time: 35m
        alertname: DrvsCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: critical, kind: api-authority }
            exp_annotations:
              { summary: "The api-authority certificate expires within 21 days. See drvs doctor." }
