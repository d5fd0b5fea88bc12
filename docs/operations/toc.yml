- name: Deployment
  href: deployment.md
- name: Containers
  href: containers.md
- name: PostgreSQL providers
  href: postgresql.md
- name: Security
  href: security.md
- name: Monitoring
  href: monitoring.md
- name: Backup and recovery
  href: backup.md
- name: Membership and upgrades
  href: upgrades.md
- name: Troubleshooting
  href: troubleshooting.md
