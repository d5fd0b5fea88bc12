# Alerts for Coordinator, for `rule_files` of Prometheus. What to do about each: docs/alerts.md.
# They expect that the silos are scraped as the job "coordinator", once a minute or more often.
# What only a group's leader tells has a gap when another silo leads: last_over_time keeps an alert that waits or fires from starting anew.
groups:
  - name: coordinator
    rules:
      - alert: CoordinatorDown
        expr: absent(up{job="coordinator"} == 1)
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No silo answers"

      - alert: CoordinatorGroupNotReady
        expr: max by (coordinator_group) (coordinator_group_ready) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No silo can serve group {{ $labels.coordinator_group }}"

      - alert: CoordinatorGrantsHeldBack
        expr: max by (coordinator_group) (coordinator_group_grants_held_back_seconds) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Nobody gets a lock of group {{ $labels.coordinator_group }}, since it was restored"

      - alert: CoordinatorSiloDown
        expr: up{job="coordinator"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Silo {{ $labels.instance }} does not answer"

      - alert: CoordinatorNoPeerToSpare
        expr: min by (coordinator_group) (last_over_time(coordinator_group_failures_tolerated[3m])) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.coordinator_group }} stops if it loses one more peer"

      - alert: CoordinatorPeerNotRunning
        expr: coordinator_peer_running == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Peer {{ $labels.coordinator_peer }} of group {{ $labels.coordinator_group }} on {{ $labels.instance }} takes no part"

      - alert: CoordinatorPeerBehind
        expr: coordinator_peer_commit_lag > 10000 or coordinator_peer_apply_lag > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Peer {{ $labels.coordinator_peer }} of group {{ $labels.coordinator_group }} on {{ $labels.instance }} does not keep up"

      - alert: CoordinatorLeaderUnsteady
        expr: max by (coordinator_group) (delta(coordinator_peer_term[15m])) > 5
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.coordinator_group }} keeps electing leaders"

      - alert: CoordinatorDatabaseUnusable
        expr: coordinator_database_usable == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The PostgreSQL of {{ $labels.instance }} does not answer, or has a setting that loses data"

      - alert: CoordinatorWritesSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(coordinator_storage_write_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One write in a hundred takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"

      - alert: CoordinatorOldSnapshot
        expr: coordinator_database_snapshot_age_seconds > 300
        labels: { severity: warning }
        annotations:
          summary: "A transaction is open for {{ $value | humanizeDuration }} in the database of {{ $labels.instance }}"

      - alert: CoordinatorDiskNearlyFull
        expr: coordinator_disk_free_bytes < clamp_max(coordinator_disk_size_bytes / 10, 5 * 1024 ^ 3)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanize1024 }}B are free for {{ $labels.coordinator_folder }} on {{ $labels.instance }}"

      - alert: CoordinatorConfigurationNearlyFull
        expr: max by (coordinator_group) (coordinator_group_configuration_size_bytes) > 614 * 1024 ^ 2
        labels: { severity: warning }
        annotations:
          summary: "The configuration of group {{ $labels.coordinator_group }} has grown to {{ $value | humanize1024 }}B, and 768 MiB are the limit"

      - alert: CoordinatorClocksDiffer
        expr: abs(coordinator_silo_clock_offset_seconds) >= 1 or abs(coordinator_database_clock_offset_seconds) >= 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} differs by {{ $value | humanizeDuration }} from another silo's or its database's"

      - alert: CoordinatorCertificateEnds
        expr: coordinator_certificate_remaining_seconds < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"

      - alert: CoordinatorBackupOverdue
        expr: min(coordinator_backup_age_seconds) > 2 * max(coordinator_backup_interval_seconds)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The newest backup is {{ $value | humanizeDuration }} old"

      - alert: CoordinatorBackupFails
        expr: max(coordinator_backup_failing) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "No backup can be made"

      - alert: CoordinatorDeadlock
        expr: max by (coordinator_group) (last_over_time(coordinator_group_deadlocked[3m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Sessions of group {{ $labels.coordinator_group }} that wait for each other: {{ $value }}"

      - alert: CoordinatorLongWait
        expr: max by (coordinator_group) (last_over_time(coordinator_group_longest_wait_seconds[3m])) > 900
        labels: { severity: warning }
        annotations:
          summary: "Somebody has waited for {{ $value | humanizeDuration }} in group {{ $labels.coordinator_group }}"

      - alert: CoordinatorJobsLate
        expr: max by (coordinator_group) (last_over_time(coordinator_group_jobs_late[3m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Scheduled jobs of group {{ $labels.coordinator_group }} that have not succeeded in time: {{ $value }}"
