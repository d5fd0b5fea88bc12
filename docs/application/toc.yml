- name: Upgrades
  href: upgrades.md
