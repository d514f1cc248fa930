# Alerts for Prometheus. Each cluster needs a job of its own, with "etcd" in its name.
#
# `manual` is the section of the manual that says what to do. After a change, run `promtool test rules alerts_test.yaml`.
groups:
  - name: etcd-availability
    rules:
      - alert: EtcdNotScraped
        expr: absent(up{job=~".*etcd.*"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus has no job with etcd in its name, so no other etcd alert can fire."
          manual: monitoring.md#prometheus-and-grafana

      - alert: EtcdMemberDown
        expr: up{job=~".*etcd.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          manual: recovery.md#a-member-does-not-start

      - alert: EtcdNoQuorum
        expr: |
          count by (job) (up{job=~".*etcd.*"})
          unless on (job) etcd_server_has_leader{job=~".*etcd.*"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No member of {{ $labels.job }} reports a leader."
          manual: recovery.md#the-quorum-is-lost

      - alert: EtcdMemberHasNoLeader
        expr: etcd_server_has_leader{job=~".*etcd.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no leader."
          manual: triage.md#log-messages-and-metrics

      - alert: EtcdFrequentElections
        expr: max by (job) (increase(etcd_server_leader_changes_seen_total{job=~".*etcd.*"}[15m])) > 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} changed more than four times in 15 minutes."
          manual: triage.md#log-messages-and-metrics

      # Streams that last long end with an error as a matter of course. Streamed lists count.
      - alert: EtcdCallsFailing
        expr: |
          sum by (job, instance) (rate(grpc_server_handled_total{job=~".*etcd.*", grpc_type!="bidi_stream", grpc_method!~"Watch|Observe|Snapshot", grpc_code=~"Unknown|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
          / sum by (job, instance) (rate(grpc_server_handled_total{job=~".*etcd.*", grpc_type!="bidi_stream", grpc_method!~"Watch|Observe|Snapshot"}[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than 5% of the calls to {{ $labels.instance }} fail."
          manual: triage.md#the-verdict

      - alert: EtcdSlowNetwork
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~".*etcd.*"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The slowest round trips from {{ $labels.instance }} to other members take more than 250 ms."
          manual: triage.md#log-messages-and-metrics

      - alert: EtcdFileDescriptorsLow
        expr: process_open_fds{job=~".*etcd.*"} / process_max_fds{job=~".*etcd.*"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 80% of its file descriptors."
          manual: triage.md#log-messages-and-metrics

  - name: etcd-storage
    rules:
      - alert: EtcdSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*etcd.*"}[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The slowest disk syncs of {{ $labels.instance }} take more than 100 ms."
          manual: triage.md#log-messages-and-metrics

      - alert: EtcdDiskStalled
        expr: etcd_server_log_write_wait_seconds{job=~".*etcd.*"} > 10
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} completes no writes."
          manual: triage.md#findings

      - alert: EtcdDiskSpaceLow
        expr: |
          etcd_server_disk_available_bytes{job=~".*etcd.*"}
          < 1.125 * etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*etcd.*"} + 512 * 2^20
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} will soon lack the disk space for its log and a defragmentation."
          manual: space.md#disk-and-memory

      - alert: EtcdQuotaNearlyUsed
        expr: etcd_mvcc_db_total_size_in_bytes{job=~".*etcd.*"} / (etcd_server_quota_backend_bytes{job=~".*etcd.*"} > 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The database of {{ $labels.instance }} fills more than 80% of its quota."
          manual: space.md#compact-and-defragment

      - alert: EtcdNoSpaceAlarm
        expr: max by (job) (etcd_debugging_server_alarms{job=~".*etcd.*", alarm_type="NOSPACE"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} refuses writes, because a database has reached its quota."
          manual: space.md#the-quota-and-database-space-exceeded

      - alert: EtcdCorruptAlarm
        expr: max by (job) (etcd_debugging_server_alarms{job=~".*etcd.*", alarm_type="CORRUPT"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "A member of {{ $labels.job }} has damaged or different data."
          manual: recovery.md#the-members-disagree

      - alert: EtcdMemberUnfit
        expr: etcd_server_unfit{job=~".*etcd.*"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses its clients, and has not healed: its database is {{ $labels.cause }}."
          manual: recovery.md#a-member-is-unfit

      # A member that heals at its start does so before the first scrape.
      - alert: EtcdMemberHealed
        expr: |
          increase(etcd_server_heals_total{job=~".*etcd.*"}[1h]) > 0
          or (etcd_server_heals_total{job=~".*etcd.*"} > 0 and time() - process_start_time_seconds{job=~".*etcd.*"} < 3600)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has replaced a damaged or diverged database. Check its disk and memory."
          manual: recovery.md#a-member-is-unfit

      - alert: EtcdDamageRecurs
        expr: increase(etcd_server_heals_total{job=~".*etcd.*"}[1d]) > 2.5
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is damaged again and again. Replace its disk or memory."
          manual: recovery.md#a-member-is-unfit

  - name: etcd-backups
    rules:
      - alert: EtcdBackupsOff
        expr: |
          count by (job) (etcd_server_has_leader{job=~".*etcd.*"})
          unless on (job) etcd_server_backup_interval_seconds{job=~".*etcd.*"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "No member of {{ $labels.job }} makes backups. Remove this alert if another tool makes them."
          manual: backup.md#automatic-backups

      # max_over_time remembers the backups of a member that is down.
      - alert: EtcdBackupLate
        expr: |
          time() - max by (job) (max_over_time(etcd_server_backup_last_success_timestamp_seconds{job=~".*etcd.*"}[1d]))
          > 2 * max by (job) (etcd_server_backup_interval_seconds{job=~".*etcd.*"} > 0)
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has made no backup for two intervals."
          manual: backup.md#automatic-backups

      # Another member takes over, so this one may never try again. The alert therefore ends after an hour.
      - alert: EtcdBackupFailed
        expr: |
          etcd_server_backup_last_failed{job=~".*etcd.*"} == 1 and on (job, instance) (
            increase(etcd_server_backups_total{job=~".*etcd.*", result="failure"}[1h]) > 0
            or time() - process_start_time_seconds{job=~".*etcd.*"} < 3600
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The last backup of {{ $labels.instance }} failed; its log says why."
          manual: backup.md#automatic-backups

      - alert: EtcdArchiveBehind
        expr: |
          min by (job) (etcd_server_backup_restorable_age_seconds{job=~".*etcd.*"}) > 60
          and on (job) etcd_server_archive_lag_seconds{job=~".*etcd.*"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The changes of the last minute in {{ $labels.job }} cannot be restored."
          manual: archive.md#proving-it

      - alert: EtcdArchiveFailing
        expr: etcd_server_archive_failing{job=~".*etcd.*"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write the archive; its log says why."
          manual: archive.md#the-archive

      - alert: EtcdArchiveDamaged
        expr: etcd_server_archive_trial_failed{job=~".*etcd.*"} == 1
        labels: {severity: critical}
        annotations:
          summary: "A trial restore of the archive of {{ $labels.instance }} failed."
          manual: archive.md#proving-it

      # A gap that is found at startup is counted before the first scrape, so increase() misses it.
      - alert: EtcdArchiveGap
        expr: |
          increase(etcd_server_archive_gaps_total{job=~".*etcd.*"}[1h]) > 0
          or (etcd_server_archive_gaps_total{job=~".*etcd.*"} > 0 and time() - process_start_time_seconds{job=~".*etcd.*"} < 3600)
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.instance }} has missed changes in the last hour."
          manual: archive.md#the-archive

      - alert: EtcdArchiveOutOfSpace
        expr: increase(etcd_server_archive_yields_total{job=~".*etcd.*"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has dropped restore points to free disk space."
          manual: archive.md#retention

      - alert: EtcdShippingFailing
        expr: etcd_server_backup_ship_failing{job=~".*etcd.*"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The command that ships the backups of {{ $labels.instance }} fails; the log says why."
          manual: archive.md#off-the-host

      - alert: EtcdRemoteCopyUnusable
        expr: etcd_server_backup_ship_trial_failed{job=~".*etcd.*"} == 1
        labels: {severity: warning}
        annotations:
          summary: "The shipped backups of {{ $labels.instance }} failed their last test restore."
          manual: archive.md#off-the-host

      - alert: EtcdShippingBehind
        expr: etcd_server_backup_ship_waiting_seconds{job=~".*etcd.*"} > 1800
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Backups of {{ $labels.instance }} have waited half an hour to be shipped."
          manual: archive.md#off-the-host

      - alert: EtcdUnshippedBackupsRemoved
        expr: increase(etcd_server_backup_unshipped_removed_total{job=~".*etcd.*"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} ran out of space and removed backups before they were shipped."
          manual: archive.md#off-the-host

  - name: etcd-certificates
    rules:
      - alert: EtcdCertificateNeedsRenewal
        expr: etcd_server_certificate_days_left{job=~".*etcd.*"} < 30 >= 7 unless etcd_server_certificate_age_ratio{job=~".*etcd.*"} < 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.file }} on {{ $labels.instance }} expires within 30 days."
          manual: certificates.md#renew

      - alert: EtcdCertificateExpiring
        expr: etcd_server_certificate_days_left{job=~".*etcd.*"} < 7 unless etcd_server_certificate_age_ratio{job=~".*etcd.*"} < 0.9
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.file }} on {{ $labels.instance }} expires within a week, or has expired."
          manual: certificates.md#renew
