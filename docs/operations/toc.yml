- name: Deployment
  href: deployment.md
- name: Containers
  href: containers.md
- name: PostgreSQL
  href: postgresql.md
- name: Security
  href: security.md
- name: Monitoring
  href: monitoring.md
- name: Backup and recovery
  href: backup.md
- name: Upgrades
  href: upgrades.md
- name: Replacing peers
  href: peers.md
- name: Troubleshooting
  href: troubleshooting.md
