- name: Tutorial
  href: tutorial.md
- name: Production checklist
  href: production-checklist.md
- name: Concepts and glossary
  href: concepts.md
- name: Choosing a deployment
  href: choosing-a-deployment.md
