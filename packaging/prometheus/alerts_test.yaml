# For `promtool test rules`. Each alert must fire for the job etcd-bad, and stay quiet for etcd-good.
rule_files: [alerts.yaml]
evaluation_interval: 5m
tests:
  - name: EtcdNotScraped
    interval: 1m
    input_series:
      - {series: 'up{job="etcd-good", instance="m1"}', values: 1x15 stale}
    alert_rule_test:
      - {alertname: EtcdNotScraped, eval_time: 15m, exp_alerts: []}
      - alertname: EtcdNotScraped
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Prometheus has no job with etcd in its name, so no other etcd alert can fire.
              manual: monitoring.md#prometheus-and-grafana

  - name: EtcdMemberDown
    interval: 1m
    input_series:
      - {series: 'up{job="etcd-good", instance="m1"}', values: 1x28 0 0}
      - {series: 'up{job="etcd-bad", instance="m1"}', values: 0x60}
    alert_rule_test:
      - alertname: EtcdMemberDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: m1 does not answer.
              manual: recovery.md#a-member-does-not-start

  - name: EtcdNoQuorum
    interval: 1m
    input_series:
      - {series: 'up{job="etcd-good", instance="m1"}', values: 0x60}
      - {series: 'up{job="etcd-good", instance="m2"}', values: 1x60}
      - {series: 'etcd_server_has_leader{job="etcd-good", instance="m2"}', values: 1x60}
      - {series: 'up{job="etcd-bad", instance="m1"}', values: 0x60}
      - {series: 'up{job="etcd-bad", instance="m2"}', values: 0x60}
      - {series: 'etcd_server_has_leader{job="etcd-bad", instance="m2"}', values: 1x9 stale}
    alert_rule_test:
      - alertname: EtcdNoQuorum
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad}
            exp_annotations:
              summary: No member of etcd-bad reports a leader.
              manual: recovery.md#the-quorum-is-lost

  - name: EtcdMemberHasNoLeader
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="etcd-good", instance="m1"}', values: 1x29 0}
      - {series: 'etcd_server_has_leader{job="etcd-bad", instance="m1"}', values: 0x60}
    alert_rule_test:
      - alertname: EtcdMemberHasNoLeader
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: m1 has no leader.
              manual: triage.md#log-messages-and-metrics

  - name: EtcdFrequentElections
    interval: 1m
    input_series:
      - {series: 'etcd_server_leader_changes_seen_total{job="etcd-good", instance="m1"}', values: 1x19 2 3 4x40}
      - {series: 'etcd_server_leader_changes_seen_total{job="etcd-bad", instance="m1"}', values: 0+1x60}
    alert_rule_test:
      - alertname: EtcdFrequentElections
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad}
            exp_annotations:
              summary: The leader of etcd-bad changed more than four times in 15 minutes.
              manual: triage.md#log-messages-and-metrics

  - name: EtcdCallsFailing
    interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{job="etcd-good", instance="m1", grpc_type="unary", grpc_code="NotFound"}', values: 0+100x60}
      - {series: 'grpc_server_handled_total{job="etcd-good", instance="m1", grpc_type="unary", grpc_code="Unavailable"}', values: 0+4x60}
      - {series: 'grpc_server_handled_total{job="etcd-bad", instance="m1", grpc_type="unary", grpc_code="NotFound"}', values: 0+100x60}
      - {series: 'grpc_server_handled_total{job="etcd-bad", instance="m1", grpc_type="unary", grpc_code="Unavailable"}', values: 0+7x60}
      - {series: 'grpc_server_handled_total{job="etcd-good", instance="m1", grpc_type="bidi_stream", grpc_method="Watch", grpc_code="Unavailable"}', values: 0+50x60}
      - {series: 'grpc_server_handled_total{job="etcd-good", instance="m1", grpc_type="server_stream", grpc_method="Observe", grpc_code="Unavailable"}', values: 0+50x60}
      - {series: 'grpc_server_handled_total{job="etcd-bad", instance="m2", grpc_type="server_stream", grpc_method="RangeStream", grpc_code="Unavailable"}', values: 0+7x60}
    alert_rule_test:
      - alertname: EtcdCallsFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m2}
            exp_annotations:
              summary: More than 5% of the calls to m2 fail.
              manual: triage.md#the-verdict
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: More than 5% of the calls to m1 fail.
              manual: triage.md#the-verdict

  - name: EtcdSlowNetwork
    interval: 1m
    input_series:
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd-good", instance="m1", le="0.2048"}', values: 0+60x60}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd-good", instance="m1", le="0.4096"}', values: 0+60x60}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd-good", instance="m1", le="+Inf"}', values: 0+60x60}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd-bad", instance="m1", le="0.2048"}', values: 0+50x60}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd-bad", instance="m1", le="0.4096"}', values: 0+60x60}
      - {series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="etcd-bad", instance="m1", le="+Inf"}', values: 0+60x60}
    alert_rule_test:
      - alertname: EtcdSlowNetwork
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: The slowest round trips from m1 to other members take more than 250 ms.
              manual: triage.md#log-messages-and-metrics

  - name: EtcdFileDescriptorsLow
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="etcd-good", instance="m1"}', values: 790x60}
      - {series: 'process_max_fds{job="etcd-good", instance="m1"}', values: 1000x60}
      - {series: 'process_open_fds{job="etcd-bad", instance="m1"}', values: 810x60}
      - {series: 'process_max_fds{job="etcd-bad", instance="m1"}', values: 1000x60}
    alert_rule_test:
      - alertname: EtcdFileDescriptorsLow
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: m1 uses more than 80% of its file descriptors.
              manual: triage.md#log-messages-and-metrics

  - name: EtcdSlowDisk
    interval: 1m
    input_series:
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd-good", instance="m1", le="0.064"}', values: 0+60x60}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd-good", instance="m1", le="0.128"}', values: 0+60x60}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd-good", instance="m1", le="+Inf"}', values: 0+60x60}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd-bad", instance="m1", le="0.064"}', values: 0+50x60}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd-bad", instance="m1", le="0.128"}', values: 0+60x60}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd-bad", instance="m1", le="+Inf"}', values: 0+60x60}
    alert_rule_test:
      - alertname: EtcdSlowDisk
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: The slowest disk syncs of m1 take more than 100 ms.
              manual: triage.md#log-messages-and-metrics

  - name: EtcdDiskStalled
    interval: 1m
    input_series:
      - {series: 'etcd_server_log_write_wait_seconds{job="etcd-good", instance="m1"}', values: 1x60}
      - {series: 'etcd_server_log_write_wait_seconds{job="etcd-bad", instance="m1"}', values: 0+60x60}
    alert_rule_test:
      - alertname: EtcdDiskStalled
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: The disk of m1 completes no writes.
              manual: triage.md#findings

  - name: EtcdDiskSpaceLow
    interval: 1m
    input_series:
      - {series: 'etcd_server_disk_available_bytes{job="etcd-good", instance="m1"}', values: 1700000000x60}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd-good", instance="m1"}', values: 1000000000x60}
      - {series: 'etcd_server_disk_available_bytes{job="etcd-bad", instance="m1"}', values: 1600000000x60}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="etcd-bad", instance="m1"}', values: 1000000000x60}
    alert_rule_test:
      - alertname: EtcdDiskSpaceLow
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: m1 will soon lack the disk space for its log and a defragmentation.
              manual: space.md#disk-and-memory

  - name: EtcdQuotaNearlyUsed
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd-good", instance="m1"}', values: 790x60}
      - {series: 'etcd_server_quota_backend_bytes{job="etcd-good", instance="m1"}', values: 1000x60}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd-bad", instance="m1"}', values: 810x60}
      - {series: 'etcd_server_quota_backend_bytes{job="etcd-bad", instance="m1"}', values: 1000x60}
    alert_rule_test:
      - alertname: EtcdQuotaNearlyUsed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: The database of m1 fills more than 80% of its quota.
              manual: space.md#compact-and-defragment

  - name: EtcdNoSpaceAlarm
    interval: 1m
    input_series:
      - {series: 'etcd_debugging_server_alarms{job="etcd-good", instance="m1", alarm_type="NOSPACE"}', values: 1x9 stale}
      - {series: 'etcd_debugging_server_alarms{job="etcd-good", instance="m1", alarm_type="CORRUPT"}', values: 1x60}
      - {series: 'etcd_debugging_server_alarms{job="etcd-bad", instance="m1", alarm_type="NOSPACE"}', values: 1x60}
      - {series: 'etcd_debugging_server_alarms{job="etcd-bad", instance="m1", alarm_type="CORRUPT"}', values: 1x60}
    alert_rule_test:
      - alertname: EtcdNoSpaceAlarm
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad}
            exp_annotations:
              summary: etcd-bad refuses writes, because a database has reached its quota.
              manual: space.md#the-quota-and-database-space-exceeded

  - name: EtcdCorruptAlarm
    interval: 1m
    input_series:
      - {series: 'etcd_debugging_server_alarms{job="etcd-good", instance="m1", alarm_type="CORRUPT"}', values: 1x9 stale}
      - {series: 'etcd_debugging_server_alarms{job="etcd-good", instance="m1", alarm_type="NOSPACE"}', values: 1x60}
      - {series: 'etcd_debugging_server_alarms{job="etcd-bad", instance="m1", alarm_type="CORRUPT"}', values: 1x60}
      - {series: 'etcd_debugging_server_alarms{job="etcd-bad", instance="m1", alarm_type="NOSPACE"}', values: 1x60}
    alert_rule_test:
      - alertname: EtcdCorruptAlarm
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad}
            exp_annotations:
              summary: A member of etcd-bad has damaged or different data.
              manual: recovery.md#the-members-disagree

  - name: EtcdMemberUnfit
    interval: 1m
    input_series:
      - {series: 'etcd_server_unfit{job="etcd-good", instance="m1", cause="damaged"}', values: 0x28 1 1}
      - {series: 'etcd_server_unfit{job="etcd-bad", instance="m1", cause="damaged"}', values: 1x60}
    alert_rule_test:
      - alertname: EtcdMemberUnfit
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad, instance: m1, cause: damaged}
            exp_annotations:
              summary: "m1 refuses its clients, and has not healed: its database is damaged."
              manual: recovery.md#a-member-is-unfit

  - name: EtcdMemberHealed
    interval: 1m
    input_series:
      - {series: 'etcd_server_heals_total{job="etcd-good", instance="m1"}', values: 1x60}
      - {series: 'etcd_server_heals_total{job="etcd-bad", instance="m1"}', values: 0x9 1x50}
      - {series: 'etcd_server_heals_total{job="etcd-bad", instance="m2"}', values: 1x60}
      - {series: 'process_start_time_seconds{job="etcd-bad", instance="m2"}', values: 0x60}
    alert_rule_test:
      - alertname: EtcdMemberHealed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: "m1 has replaced a damaged or diverged database. Check its disk and memory."
              manual: recovery.md#a-member-is-unfit
          - exp_labels: {severity: warning, job: etcd-bad, instance: m2}
            exp_annotations:
              summary: "m2 has replaced a damaged or diverged database. Check its disk and memory."
              manual: recovery.md#a-member-is-unfit

  - name: EtcdDamageRecurs
    interval: 1m
    input_series:
      - {series: 'etcd_server_heals_total{job="etcd-good", instance="m1"}', values: 0x9 1x9 2x40}
      - {series: 'etcd_server_heals_total{job="etcd-bad", instance="m1"}', values: 0x9 1x4 2x4 3x40}
    alert_rule_test:
      - alertname: EtcdDamageRecurs
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: "m1 is damaged again and again. Replace its disk or memory."
              manual: recovery.md#a-member-is-unfit

  - name: EtcdBackupsOff
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="etcd-good", instance="m1"}', values: 1x60}
      - {series: 'etcd_server_backup_interval_seconds{job="etcd-good", instance="m2"}', values: 600x60}
      - {series: 'etcd_server_has_leader{job="etcd-bad", instance="m1"}', values: 1x60}
      - {series: 'etcd_server_backup_interval_seconds{job="etcd-bad", instance="m2"}', values: 600x9 stale}
    alert_rule_test:
      - alertname: EtcdBackupsOff
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad}
            exp_annotations:
              summary: No member of etcd-bad makes backups. Remove this alert if another tool makes them.
              manual: backup.md#automatic-backups

  - name: EtcdBackupLate
    interval: 1m
    input_series:
      - {series: 'etcd_server_backup_interval_seconds{job="etcd-good", instance="m1"}', values: 300x60}
      - {series: 'etcd_server_backup_last_success_timestamp_seconds{job="etcd-good", instance="m1"}', values: 0x60}
      - {series: 'etcd_server_backup_last_success_timestamp_seconds{job="etcd-good", instance="m2"}', values: 0+60x60}
      - {series: 'etcd_server_backup_interval_seconds{job="etcd-bad", instance="m1"}', values: 300x60}
      - {series: 'etcd_server_backup_last_success_timestamp_seconds{job="etcd-bad", instance="m1"}', values: 0x60}
      - {series: 'etcd_server_backup_last_success_timestamp_seconds{job="etcd-bad", instance="m2"}', values: 60x60}
    alert_rule_test:
      - alertname: EtcdBackupLate
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad}
            exp_annotations:
              summary: etcd-bad has made no backup for two intervals.
              manual: backup.md#automatic-backups

  - name: a recent backup counts while its member is down
    interval: 1m
    input_series:
      - {series: 'etcd_server_backup_interval_seconds{job="etcd-good", instance="m1"}', values: 3600x60}
      - {series: 'etcd_server_backup_last_success_timestamp_seconds{job="etcd-good", instance="m1"}', values: -9000x60}
      - {series: 'etcd_server_backup_last_success_timestamp_seconds{job="etcd-good", instance="m2"}', values: 0x5 stale}
      - {series: 'etcd_server_backup_interval_seconds{job="etcd-bad", instance="m1"}', values: 3600x60}
      - {series: 'etcd_server_backup_last_success_timestamp_seconds{job="etcd-bad", instance="m1"}', values: -9000x60}
      - {series: 'etcd_server_backup_last_success_timestamp_seconds{job="etcd-bad", instance="m2"}', values: -8000x5 stale}
    alert_rule_test:
      - alertname: EtcdBackupLate
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad}
            exp_annotations:
              summary: etcd-bad has made no backup for two intervals.
              manual: backup.md#automatic-backups

  - name: EtcdBackupFailed
    interval: 1m
    input_series:
      - {series: 'etcd_server_backup_last_failed{job="etcd-good", instance="m1"}', values: 1x60}
      - {series: 'etcd_server_backups_total{job="etcd-good", instance="m1", result="failure"}', values: 1x60}
      - {series: 'process_start_time_seconds{job="etcd-good", instance="m1"}', values: -7200x60}
      - {series: 'etcd_server_backup_last_failed{job="etcd-bad", instance="m1"}', values: 1x60}
      - {series: 'etcd_server_backups_total{job="etcd-bad", instance="m1", result="failure"}', values: 1x19 2x40}
      - {series: 'process_start_time_seconds{job="etcd-bad", instance="m1"}', values: -7200x60}
    alert_rule_test:
      - alertname: EtcdBackupFailed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: The last backup of m1 failed; its log says why.
              manual: backup.md#automatic-backups

  - name: a backup that fails before the first scrape
    interval: 1m
    input_series:
      - {series: 'etcd_server_backup_last_failed{job="etcd-good", instance="m1"}', values: 0x60}
      - {series: 'process_start_time_seconds{job="etcd-good", instance="m1"}', values: 0x60}
      - {series: 'etcd_server_backup_last_failed{job="etcd-bad", instance="m1"}', values: 1x60}
      - {series: 'process_start_time_seconds{job="etcd-bad", instance="m1"}', values: 0x60}
    alert_rule_test:
      - alertname: EtcdBackupFailed
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: The last backup of m1 failed; its log says why.
              manual: backup.md#automatic-backups

  - name: EtcdArchiveBehind
    interval: 1m
    input_series:
      - {series: 'etcd_server_archive_lag_seconds{job="etcd-good", instance="m1"}', values: 900x60}
      - {series: 'etcd_server_backup_restorable_age_seconds{job="etcd-good", instance="m1"}', values: 900x60}
      - {series: 'etcd_server_backup_restorable_age_seconds{job="etcd-good", instance="m2"}', values: 1x60}
      - {series: 'etcd_server_archive_lag_seconds{job="etcd-bad", instance="m1"}', values: 900x60}
      - {series: 'etcd_server_backup_restorable_age_seconds{job="etcd-bad", instance="m1"}', values: 900x60}
      - {series: 'etcd_server_backup_restorable_age_seconds{job="etcd-bad", instance="m2"}', values: 70x60}
    alert_rule_test:
      - alertname: EtcdArchiveBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad}
            exp_annotations:
              summary: The changes of the last minute in etcd-bad cannot be restored.
              manual: archive.md#proving-it

  - name: without an archive, an older restore point is normal
    interval: 1m
    input_series:
      - {series: 'etcd_server_backup_restorable_age_seconds{job="etcd-good", instance="m1"}', values: 900x60}
      - {series: 'etcd_server_backup_restorable_age_seconds{job="etcd-bad", instance="m1"}', values: 900x60}
      - {series: 'etcd_server_archive_lag_seconds{job="etcd-bad", instance="m1"}', values: 900x60}
    alert_rule_test:
      - alertname: EtcdArchiveBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad}
            exp_annotations:
              summary: The changes of the last minute in etcd-bad cannot be restored.
              manual: archive.md#proving-it

  - name: EtcdArchiveFailing
    interval: 1m
    input_series:
      - {series: 'etcd_server_archive_failing{job="etcd-good", instance="m1"}', values: 0x28 1 1}
      - {series: 'etcd_server_archive_failing{job="etcd-bad", instance="m1"}', values: 1x60}
    alert_rule_test:
      - alertname: EtcdArchiveFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: m1 cannot write the archive; its log says why.
              manual: archive.md#the-archive

  - name: EtcdArchiveDamaged
    interval: 1m
    input_series:
      - {series: 'etcd_server_archive_trial_failed{job="etcd-good", instance="m1"}', values: 0x60}
      - {series: 'etcd_server_archive_trial_failed{job="etcd-bad", instance="m1"}', values: 0x29 1}
    alert_rule_test:
      - alertname: EtcdArchiveDamaged
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: A trial restore of the archive of m1 failed.
              manual: archive.md#proving-it

  - name: EtcdArchiveGap
    interval: 1m
    input_series:
      - {series: 'etcd_server_archive_gaps_total{job="etcd-good", instance="m1"}', values: 1x60}
      - {series: 'process_start_time_seconds{job="etcd-good", instance="m1"}', values: -7200x60}
      - {series: 'etcd_server_archive_gaps_total{job="etcd-bad", instance="m1"}', values: 1x19 2x40}
      - {series: 'process_start_time_seconds{job="etcd-bad", instance="m1"}', values: -7200x60}
    alert_rule_test:
      - alertname: EtcdArchiveGap
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: The archive of m1 has missed changes in the last hour.
              manual: archive.md#the-archive

  - name: a gap that is found at the start, before the first scrape
    interval: 1m
    input_series:
      - {series: 'etcd_server_archive_gaps_total{job="etcd-good", instance="m1"}', values: 0x60}
      - {series: 'process_start_time_seconds{job="etcd-good", instance="m1"}', values: 0x60}
      - {series: 'etcd_server_archive_gaps_total{job="etcd-bad", instance="m1"}', values: 1x60}
      - {series: 'process_start_time_seconds{job="etcd-bad", instance="m1"}', values: 0x60}
    alert_rule_test:
      - alertname: EtcdArchiveGap
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: The archive of m1 has missed changes in the last hour.
              manual: archive.md#the-archive

  - name: EtcdArchiveOutOfSpace
    interval: 1m
    input_series:
      - {series: 'etcd_server_archive_yields_total{job="etcd-good", instance="m1"}', values: 1x60}
      - {series: 'etcd_server_archive_yields_total{job="etcd-bad", instance="m1"}', values: 1x19 2x40}
    alert_rule_test:
      - alertname: EtcdArchiveOutOfSpace
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: m1 has dropped restore points to free disk space.
              manual: archive.md#retention

  - name: EtcdShippingFailing
    interval: 1m
    input_series:
      - {series: 'etcd_server_backup_ship_failing{job="etcd-good", instance="m1"}', values: 0x28 1 1}
      - {series: 'etcd_server_backup_ship_failing{job="etcd-bad", instance="m1"}', values: 1x60}
    alert_rule_test:
      - alertname: EtcdShippingFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: The command that ships the backups of m1 fails; the log says why.
              manual: archive.md#off-the-host

  - name: EtcdRemoteCopyUnusable
    interval: 1m
    input_series:
      - {series: 'etcd_server_backup_ship_trial_failed{job="etcd-good", instance="m1"}', values: 1x28 0 0}
      - {series: 'etcd_server_backup_ship_trial_failed{job="etcd-bad", instance="m1"}', values: 1x60}
    alert_rule_test:
      - alertname: EtcdRemoteCopyUnusable
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: The shipped backups of m1 failed their last test restore.
              manual: archive.md#off-the-host

  - name: EtcdShippingBehind
    interval: 1m
    input_series:
      - {series: 'etcd_server_backup_ship_waiting_seconds{job="etcd-good", instance="m1"}', values: 1700x60}
      - {series: 'etcd_server_backup_ship_waiting_seconds{job="etcd-bad", instance="m1"}', values: 1900x60}
    alert_rule_test:
      - alertname: EtcdShippingBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: Backups of m1 have waited half an hour to be shipped.
              manual: archive.md#off-the-host

  - name: EtcdUnshippedBackupsRemoved
    interval: 1m
    input_series:
      - {series: 'etcd_server_backup_unshipped_removed_total{job="etcd-good", instance="m1"}', values: 1x60}
      - {series: 'etcd_server_backup_unshipped_removed_total{job="etcd-bad", instance="m1"}', values: 1x19 2x40}
    alert_rule_test:
      - alertname: EtcdUnshippedBackupsRemoved
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad, instance: m1}
            exp_annotations:
              summary: m1 ran out of space and removed backups before they were shipped.
              manual: archive.md#off-the-host

  - name: EtcdCertificateNeedsRenewal
    interval: 1m
    input_series:
      - {series: 'etcd_server_certificate_days_left{job="etcd-good", instance="m1", file="tls.crt"}', values: 30x60}
      - {series: 'etcd_server_certificate_days_left{job="etcd-bad", instance="m1", file="tls.crt"}', values: 29x60}
    alert_rule_test:
      - alertname: EtcdCertificateNeedsRenewal
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: etcd-bad, instance: m1, file: tls.crt}
            exp_annotations:
              summary: tls.crt on m1 expires within 30 days.
              manual: certificates.md#renew

  - name: EtcdCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'etcd_server_certificate_days_left{job="etcd-good", instance="m1", file="tls.crt"}', values: 7x60}
      - {series: 'etcd_server_certificate_days_left{job="etcd-good", instance="m1", file="daily.crt"}', values: 0x60}
      - {series: 'etcd_server_certificate_age_ratio{job="etcd-good", instance="m1", file="daily.crt"}', values: 0.6x60}
      - {series: 'etcd_server_certificate_days_left{job="etcd-bad", instance="m1", file="tls.crt"}', values: 6x60}
    alert_rule_test:
      - alertname: EtcdCertificateExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical, job: etcd-bad, instance: m1, file: tls.crt}
            exp_annotations:
              summary: tls.crt on m1 expires within a week, or has expired.
              manual: certificates.md#renew
