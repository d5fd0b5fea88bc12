- name: Production checklist
  href: production-checklist.md
- name: The database
  href: database.md
- name: Backup and restore
  href: backup.md
- name: Upgrades
  href: upgrades.md
- name: Monitoring
  href: monitoring.md
- name: Troubleshooting
  href: troubleshooting.md
