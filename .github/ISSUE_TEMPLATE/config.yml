blank_issues_enabled: false
contact_links:
- name: Security vulnerability
  url: https://github.com/talos-provision/provision/blob/main/SECURITY.md
  about: Please do not open a public issue. SECURITY.md explains how to report it.
- name: Troubleshooting guide
  url: https://github.com/talos-provision/provision/blob/main/docs/troubleshooting.md
  about: Common errors and console messages, with fixes.
