# promtool test rules deploy/prometheus/alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      # Group 0 is served by one of two silos, group 1 by none.
      - { series: 'coordinator_group_ready{instance="a",coordinator_group="0"}', values: '1x40' }
      - { series: 'coordinator_group_ready{instance="b",coordinator_group="0"}', values: '0x40' }
      - { series: 'coordinator_group_ready{instance="a",coordinator_group="1"}', values: '0x40' }
      - { series: 'coordinator_group_ready{instance="b",coordinator_group="1"}', values: '0x40' }
      # 6 GiB are enough on a large disk, and on a small one too if they are a tenth.
      - { series: 'coordinator_disk_free_bytes{instance="a",coordinator_folder="data"}', values: '6442450944x40' }
      - { series: 'coordinator_disk_size_bytes{instance="a",coordinator_folder="data"}', values: '1099511627776x40' }
      - { series: 'coordinator_disk_free_bytes{instance="b",coordinator_folder="data"}', values: '1073741824x40' }
      - { series: 'coordinator_disk_size_bytes{instance="b",coordinator_folder="data"}', values: '21474836480x40' }
      # Only one silo makes backups in its own folder; the other one's are old.
      - { series: 'coordinator_backup_age_seconds{instance="a"}', values: '3600x40' }
      - { series: 'coordinator_backup_age_seconds{instance="b"}', values: '864000x40' }
      - { series: 'coordinator_backup_interval_seconds{instance="a"}', values: '86400x40' }
      - { series: 'coordinator_database_clock_offset_seconds{instance="b"}', values: '-3x40' }
      # Only a group's leader counts its late jobs. Another silo leads after 5 minutes, and has counted 30 s later.
      - { series: 'coordinator_group_jobs_late{instance="a",coordinator_group="0"}', values: '2x20 stale' }
      - { series: 'coordinator_group_jobs_late{instance="b",coordinator_group="0"}', values: '_x22 2x20' }
      # It takes until 9 minutes for another peer to catch up.
      - { series: 'coordinator_group_failures_tolerated{instance="a",coordinator_group="0"}', values: '0x20 stale' }
      - { series: 'coordinator_group_failures_tolerated{instance="b",coordinator_group="0"}', values: '_x22 0x13 1x20' }
      # One that succeeds soon is no trouble, and neither is a group without jobs.
      - { series: 'coordinator_group_jobs_late{instance="a",coordinator_group="1"}', values: '0x10 1x10 0x20' }
      # Group 1 has a deadlock, and somebody waits there for too long. Who leads a group has counted.
      - { series: 'coordinator_group_deadlocked{instance="a",coordinator_group="0"}', values: '0x40' }
      - { series: 'coordinator_group_deadlocked{instance="b",coordinator_group="1"}', values: '2x40' }
      - { series: 'coordinator_group_longest_wait_seconds{instance="a",coordinator_group="0"}', values: '600x40' }
      - { series: 'coordinator_group_longest_wait_seconds{instance="b",coordinator_group="1"}', values: '1200x40' }
    alert_rule_test:
      - alertname: CoordinatorDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: "No silo answers" }
      - alertname: CoordinatorGroupNotReady
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, coordinator_group: "1" }
            exp_annotations: { summary: "No silo can serve group 1" }
      - alertname: CoordinatorDiskNearlyFull
        eval_time: 9m
        exp_alerts:
          - exp_labels: { severity: critical, instance: b, coordinator_folder: data }
            exp_annotations: { summary: "1GiB are free for data on b" }
      - alertname: CoordinatorBackupOverdue
        eval_time: 9m
        exp_alerts: []
      - alertname: CoordinatorDeadlock
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, coordinator_group: "1" }
            exp_annotations: { summary: "Sessions of group 1 that wait for each other: 2" }
      - alertname: CoordinatorLongWait
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, coordinator_group: "1" }
            exp_annotations: { summary: "Somebody has waited for 20m 0s in group 1" }
      - alertname: CoordinatorClocksDiffer
        eval_time: 9m
        exp_alerts:
          - exp_labels: { severity: warning, instance: b }
            exp_annotations: { summary: "The clock of b differs by 3s from another silo's or its database's" }
      - alertname: CoordinatorJobsLate
        eval_time: 4m45s
        exp_alerts: []
      - alertname: CoordinatorJobsLate
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, coordinator_group: "0" }
            exp_annotations: { summary: "Scheduled jobs of group 0 that have not succeeded in time: 2" }
      - alertname: CoordinatorNoPeerToSpare
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, coordinator_group: "0" }
            exp_annotations: { summary: "Group 0 stops if it loses one more peer" }
      - alertname: CoordinatorNoPeerToSpare
        eval_time: 10m
        exp_alerts: []
