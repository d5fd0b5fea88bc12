- name: Tutorial
  href: tutorial.md
- name: Concepts and glossary
  href: concepts.md
- name: Choosing a deployment
  href: choosing-a-deployment.md
