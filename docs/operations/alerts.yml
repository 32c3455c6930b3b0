# Alerting rules for Prometheus. docs/operations/metrics.md says what each one means.
#
#   rule_files: [alerts.yml]
#   scrape_configs:
#     - job_name: tarn            # one job for each cluster
#       static_configs: [{targets: ["n1:7461", "n2:7461", "n3:7461"]}]
groups:
  - name: tarn
    rules:
      - alert: TarnRowsUnreadable
        expr: max by (job) (tarn_stripe_rows{spare=~"-.*"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} rows cannot be read. Bring back disks and nodes; evict none."}
      - alert: TarnRowsAtRisk
        expr: max by (job) (tarn_stripe_rows{spare="0"}) > 0 and max by (job) (sum by (job, instance) (tarn_disks{state!="lost"})) > 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} rows are lost if one more disk fails."}
      - alert: TarnNoLeader
        expr: sum by (job) (tarn_raft_leader) != 1
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "The cluster has no leader, so nothing can be written."}
      - alert: TarnDamage
        expr: max by (job, disk) (tarn_scrub_unrecoverable_shards) > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Disk {{ $labels.disk }} has damaged shards that cannot be rebuilt now."}
      - alert: TarnCallErrors
        expr: sum by (job, instance, code) (increase(tarn_call_errors_total{code=~"CORRUPT|INTERNAL"}[5m])) > 0
        labels: {severity: critical}
        annotations: {summary: "Calls to {{ $labels.instance }} fail with {{ $labels.code }}."}
      - alert: TarnNotScraped
        expr: up{job=~"tarn.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} does not answer."}
      - alert: TarnNodeDown
        expr: max by (job) (tarn_nodes{state!="up"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "A node is down or was evicted: tarn status"}
      - alert: TarnDiskFailed
        expr: max by (job) (tarn_disks{state=~"suspect|down|lost"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "A disk has failed: tarn status"}
      - alert: TarnDiskFilling
        expr: tarn_disk_free_bytes / tarn_disk_size_bytes < 0.15 and tarn_disk_free_bytes >= 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Disk {{ $labels.disk }} of {{ $labels.instance }} is filling up."}
      - alert: TarnShardsQuarantined
        expr: max by (job) (tarn_shards_quarantined) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} shards could not be rebuilt: tarn status"}
      - alert: TarnElections
        expr: min by (job) (increase(tarn_raft_term[10m])) > 3
        labels: {severity: warning}
        annotations: {summary: "The leader changes again and again: the disk or the network of the catalog is slow."}
      - alert: TarnScrubOverdue
        expr: max by (job, disk) (tarn_scrub_age_seconds) > 86400 * 30
        labels: {severity: warning}
        annotations: {summary: "Disk {{ $labels.disk }} was not scrubbed for 30 days."}
      - alert: TarnClockWrong
        expr: max by (job, instance) (abs(tarn_clock_ahead_seconds)) > 0.5
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The clock of {{ $labels.instance }} is wrong."}
      - alert: TarnViewFailing
        expr: max by (job) (tarn_views_failing) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "A materialized view cannot be refreshed: SELECT * FROM system.materialized_views"}
      - alert: TarnTaskFailing
        expr: max by (job) (tarn_tasks_failing) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The last run of a task has failed: SELECT * FROM system.task_history"}
      - alert: TarnSyncBehind
        expr: max by (job, schema) (tarn_sync_lag_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Schema {{ $labels.schema }} is more than five minutes behind its source, or tarn sync is not running: tarn sync status {{ $labels.schema }}"}
      - alert: TarnSyncFailing
        expr: max by (job, schema) (tarn_sync_failing) > 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The replication into schema {{ $labels.schema }} has failed: tarn sync status {{ $labels.schema }}"}
      - alert: TarnSyncTableStale
        expr: max by (job, schema) (tarn_sync_stale_tables) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Schema {{ $labels.schema }} has stopped or stale tables: tarn sync status {{ $labels.schema }}"}
      - alert: TarnSyncHeldLog
        expr: max by (job, schema) (tarn_sync_held_bytes) > 10737418240
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The source of schema {{ $labels.schema }} retains more than 10 GiB of log: tarn sync status {{ $labels.schema }}"}
      - alert: TarnBackupFailing
        expr: max by (job, vault) (tarn_backup_schedule_failing) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The schedule of vault {{ $labels.vault }} fails: tarn backup schedule list"}
      - alert: TarnBackupOverdue
        expr: tarn_backup_schedule_age_seconds / tarn_backup_schedule_interval_seconds > 2 and tarn_backup_schedule_age_seconds > 600
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The schedule of vault {{ $labels.vault }} is overdue: tarn backup schedule list"}
      - alert: TarnStandbyBehind
        expr: max by (job) (tarn_standby_age_seconds) > 86400 * 2
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "The second site is more than two days behind: tarn status"}
