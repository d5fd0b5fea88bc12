- name: Guarantees and limits
  href: guarantees.md
- name: Options
  href: options.md
- name: HTTP API
  href: http.md
- name: coordctl
  href: coordctl.md
- name: Orleans providers
  href: orleans-providers.md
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
