- name: Locks
  href: locks.md
- name: Fencing
  href: fencing.md
- name: Leader election
  href: leader-election.md
- name: Partitioned services
  href: partitions.md
- name: Scheduled jobs
  href: jobs.md
- name: Configuration
  href: configuration.md
- name: Rollouts
  href: rollouts.md
- name: In-application hosting
  href: in-application.md
- name: Orleans
  href: orleans.md
- name: Testing your code
  href: testing.md
- name: Migrating
  href: migrating.md
