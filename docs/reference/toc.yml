- name: Guarantees and limits
  href: guarantees.md
- name: Options
  href: options.md
- name: Locks
  href: locks.md
- name: Fencing
  href: fencing.md
- name: Background work
  href: background-work.md
- name: Settings
  href: settings.md
- name: In-application hosting
  href: in-application.md
- name: Orleans
  href: orleans.md
- name: HTTP API
  href: http.md
- name: coordctl
  href: coordctl.md
- name: Events and metrics
  href: events-and-metrics.md
- name: Performance
  href: performance.md
- name: Platforms
  href: platforms.md
- name: Packages
  href: packages.md
- name: Versions and feature levels
  href: versions.md
