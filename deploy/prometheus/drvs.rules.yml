groups:
  - name: drvs
    rules:
      - alert: DrvsApiDown
        expr: up{job="drvs"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The API cannot be scraped. Check it, and the token.
      - alert: DrvsNodeDown
        expr: drvs_node_up == 0 unless drvs_node_off == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node }} sends no heartbeats."
      - alert: DrvsNodeDiskFull
        expr: drvs_node_disk_used_bytes / drvs_node_disk_host_bytes > 0.9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.node }} is over 90 % full."
      - alert: DrvsDrvmDegraded
        expr: max by (tenant, drvm) (drvs_drvm_state{state=~"degraded|failed"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.tenant }}~{{ $labels.drvm }} is degraded or has failed."
      - alert: DrvsDrvmUnprotected
        expr: drvs_drvm_protected == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.tenant }}~{{ $labels.drvm }} would not survive the loss of a node."
      - alert: DrvsDrvmBackupOld
        expr: time() - drvs_drvm_backup_timestamp_seconds > 2 * 86400 and on (tenant, drvm) drvs_drvm_state{state="running"} == 1
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.tenant }}~{{ $labels.drvm }} has no recent backup."
      - alert: DrvsControlPlaneBackupOld
        expr: time() - drvs_control_plane_backup_timestamp_seconds > 2 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The control plane has no recent backup.
      - alert: DrvsCertificateExpiring
        expr: drvs_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The {{ $labels.kind }} certificate{{ with $labels.name }} of {{ . }}{{ end }} expires within 21 days. See drvs doctor."
