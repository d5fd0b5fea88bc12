# Coordinator alerts for the `rule_files` setting of Prometheus. See docs/operations/monitoring.md for how to respond to each alert.
# The rules expect the servers to be scraped as the job "coordinator" at least once a minute. Metrics that only a
# group's leader reports have a gap when the leader changes. last_over_time bridges the gap, so that a pending or firing
# alert is not reset.
groups:
  - name: coordinator
    rules:
      - alert: CoordinatorDown
        expr: absent(up{job="coordinator"} == 1)
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No Coordinator server is responding"

      - alert: CoordinatorGroupNotReady
        expr: max by (coordinator_group) (coordinator_group_ready) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "No server can serve group {{ $labels.coordinator_group }}"

      - alert: CoordinatorGrantsHeldBack
        expr: max by (coordinator_group) (coordinator_group_grants_held_back_seconds) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.coordinator_group }} delays locks or leases during the grace period after a restore"

      - alert: CoordinatorSiloDown
        expr: up{job="coordinator"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Server {{ $labels.instance }} is not responding"

      - alert: CoordinatorNoPeerToSpare
        expr: min by (coordinator_group) (last_over_time(coordinator_group_failures_tolerated[3m])) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.coordinator_group }} becomes unavailable if one more peer fails"

      # A server that is cut off reports 0, so the highest value counts. A single server never has a spare.
      - alert: CoordinatorNoServerToSpare
        expr: max(coordinator_spare_servers) == 0 and on () count(up{job="coordinator"}) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Stopping a Coordinator server can cause an outage"

      - alert: CoordinatorPeerNotRunning
        expr: coordinator_peer_running == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Peer {{ $labels.coordinator_peer }} of group {{ $labels.coordinator_group }} on {{ $labels.instance }} is not running"

      - alert: CoordinatorPeerBehind
        expr: coordinator_peer_commit_lag > 10000 or coordinator_peer_apply_lag > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Peer {{ $labels.coordinator_peer }} of group {{ $labels.coordinator_group }} on {{ $labels.instance }} is lagging"

      - alert: CoordinatorLeaderUnsteady
        expr: max by (coordinator_group) (delta(coordinator_peer_term[15m])) > 5
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.coordinator_group }} has frequent leader elections"

      # Every server reports every peer's database. The majority decides, because a server can be cut off.
      - alert: CoordinatorPeerDatabaseDown
        expr: avg by (coordinator_database) (coordinator_database_available) <= 0.5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Database {{ $labels.coordinator_database }} is unavailable"

      - alert: CoordinatorPeerDatabaseUnreachable
        expr: coordinator_database_available == 0 and on (coordinator_database) avg by (coordinator_database) (coordinator_database_available) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Server {{ $labels.instance }} cannot reach database {{ $labels.coordinator_database }}"

      - alert: CoordinatorDatabaseMajorityDown
        expr: avg(avg by (coordinator_database) (coordinator_database_available) > bool 0.5) <= 0.5
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No majority of the peers' databases is available"

      # The three previous alerts cover the unavailable databases of a cluster with a database per peer.
      - alert: CoordinatorDatabaseUnusable
        expr: coordinator_database_refused == 1 or (coordinator_database_usable == 0 unless on (instance) coordinator_database_available == 0)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The PostgreSQL database of {{ $labels.instance }} is unavailable or has a setting that risks data loss"

      - alert: CoordinatorWritesSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(coordinator_storage_write_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The 99th percentile of write latency is {{ $value | humanizeDuration }} on {{ $labels.instance }}"

      - alert: CoordinatorOldSnapshot
        expr: coordinator_database_snapshot_age_seconds > 300
        labels: { severity: warning }
        annotations:
          summary: "A transaction has been open for {{ $value | humanizeDuration }} in the database of {{ $labels.instance }}"

      - alert: CoordinatorDiskNearlyFull
        expr: coordinator_disk_free_bytes < clamp_max(coordinator_disk_size_bytes / 10, 5 * 1024 ^ 3)
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Only {{ $value | humanize1024 }}B of disk space is free for {{ $labels.coordinator_folder }} on {{ $labels.instance }}"
          description: "This alert watches only the server's own folders. Monitor the disks of an external PostgreSQL separately."

      - alert: CoordinatorConfigurationNearlyFull
        expr: max by (coordinator_group) (coordinator_group_configuration_used) >= 80
        labels: { severity: warning }
        annotations:
          summary: "The configuration of group {{ $labels.coordinator_group }} has grown to {{ $value }}% of its limit"

      - alert: CoordinatorMemoryNearlyFull
        expr: coordinator_memory_used >= 80
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value }}% of its memory budget"

      - alert: CoordinatorClocksDiffer
        expr: abs(coordinator_silo_clock_offset_seconds) >= 1 or abs(coordinator_database_clock_offset_seconds) >= 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} differs by {{ $value | humanizeDuration }} from the clock of another server or of its database"

      - alert: CoordinatorCertificateEnds
        expr: coordinator_certificate_remaining_seconds < 14 * 86400
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"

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
          summary: "Backups are failing"

      - alert: CoordinatorDeadlock
        expr: max by (coordinator_group) (last_over_time(coordinator_group_deadlocked[3m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Sessions that wait for each other in group {{ $labels.coordinator_group }}: {{ $value }}"

      - alert: CoordinatorLongWait
        expr: max by (coordinator_group) (last_over_time(coordinator_group_longest_wait_seconds[3m])) > 900
        labels: { severity: warning }
        annotations:
          summary: "A request has been waiting for {{ $value | humanizeDuration }} in group {{ $labels.coordinator_group }}"

      - alert: CoordinatorJobsLate
        expr: max by (coordinator_group) (last_over_time(coordinator_group_jobs_late[3m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Scheduled jobs in group {{ $labels.coordinator_group }} that have not succeeded in time: {{ $value }}"

      - alert: CoordinatorJobsUnregistered
        expr: max by (coordinator_group) (last_over_time(coordinator_group_jobs_unregistered[3m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Scheduled jobs in group {{ $labels.coordinator_group }} that no instance registers: {{ $value }}"

      - alert: CoordinatorInvalidOptions
        expr: max by (coordinator_group) (last_over_time(coordinator_group_instances_invalid[1m])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Application instances in group {{ $labels.coordinator_group }} with invalid options: {{ $value }}"
