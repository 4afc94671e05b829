blank_issues_enabled: false
contact_links:
- name: A security problem
  url: https://github.com/talos-provision/provision/blob/main/SECURITY.md
  about: Please do not open a public issue. SECURITY.md explains how to report it.
- name: What a server's screen shows, and what to do
  url: https://github.com/talos-provision/provision/blob/main/docs/troubleshooting.md
  about: The troubleshooting page lists most of the problems that can occur.
