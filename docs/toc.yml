- name: Getting started
  href: getting-started/
- name: Guides
  href: guides/
- name: Operate an application
  href: application/
- name: Operate servers
  href: operations/
- name: Reference
  href: reference/
- name: .NET API
  href: ../artifacts/docs/api/
