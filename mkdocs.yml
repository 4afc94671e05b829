# The documentation as a site: `make docs` builds it into site/ and checks every
# link. The pages are plain Markdown and read as well where they lie.
site_name: provision
site_description: Talos Linux on a fleet of bare-metal servers, and never on the wrong one
docs_dir: docs
site_dir: site
# Pages end in .html, so that the folder can be read from a disk too.
use_directory_urls: false

theme:
  name: material
  # The browser's own fonts: nothing is fetched from elsewhere.
  font: false
  features:
  - navigation.indexes
  - navigation.top
  - navigation.tracking
  - search.highlight
  - search.suggest
  palette:
  - media: "(prefers-color-scheme: light)"
    scheme: default
    primary: blue grey
    accent: indigo
    toggle:
      icon: material/weather-night
      name: Switch to dark mode
  - media: "(prefers-color-scheme: dark)"
    scheme: slate
    primary: blue grey
    accent: indigo
    toggle:
      icon: material/weather-sunny
      name: Switch to light mode

extra_css:
- stylesheets/site.css

extra:
  # Not repo_url: with it the theme asks the forge for numbers at each visit.
  repository: https://github.com/talos-provision/provision
  generator: false

plugins:
- search

# What leaves docs/ becomes a link to the repository; what is no page is left out.
hooks:
- docs/site/hooks.py

markdown_extensions:
- tables
- toc:
    permalink: true
    # Anchors as the forges make them, so that a link to a heading works in both.
    slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
- pymdownx.highlight:
    anchor_linenums: false
- pymdownx.superfences
- pymdownx.tasklist

nav:
- Start:
  - index.md
  - Quickstart: quickstart.md
  - Bare metal basics: basics.md
  - The first rack: first-rack.md
  - Manage a cluster from git: managed-from-git.md
  - Concepts: concepts.md
  - Comparison: comparison.md
- Set up:
  - Install provision: install.md
  - Upgrading provision: upgrading.md
  - Inventory: inventory.md
  - Discover machines: discover.md
  - Network setup: network.md
  - BMCs: bmc.md
  - Boot files and images: assets.md
  - Migration: migration.md
- Run:
  - Clusters: clusters.md
  - Machine configs: configs.md
  - Bootstrap steps: bootstrap.md
  - Upgrades: upgrades.md
  - Running as a service: operations.md
  - Health: health.md
  - etcd backups: backups.md
  - The dashboard: dashboard.md
  - GitOps: gitops.md
  - Metrics and alerts: metrics.md
  - Webhooks: webhooks.md
  - Troubleshooting: troubleshooting.md
- How-to guides:
  - howto/index.md
  - Add a node: howto/add-a-node.md
  - Rename a node or a cluster: howto/rename-a-node.md
  - Reinstall a node: howto/reinstall-a-node.md
  - Replace a disk: howto/replace-a-disk.md
  - Hold or remove a node: howto/take-a-node-out.md
  - Wipe data disks: howto/wipe-data-disks.md
  - Replace a mainboard: howto/replace-a-mainboard.md
  - Replace a dead server: howto/replace-a-dead-server.md
  - Encrypt the secrets: howto/encrypt-secrets.md
  - Rotate secrets after a leak: howto/rotate-secrets.md
  - Add a system extension: howto/add-a-system-extension.md
  - Node labels, taints and pods on control planes: howto/labels-and-taints.md
  - Use talosctl and renew the talosconfig: howto/use-talosctl.md
  - Move a cluster to another subnet: howto/move-to-another-subnet.md
  - One VLAN per cluster: howto/vlan-per-cluster.md
  - Work in a team: howto/work-in-a-team.md
  - Air-gapped installation: howto/air-gapped.md
  - Power without a BMC: howto/power-without-a-bmc.md
  - Secure Boot: howto/secure-boot.md
  - Rotate BMC passwords: howto/rotate-bmc-passwords.md
  - Upgrade Talos: howto/upgrade-talos.md
  - Migrate to Talos 1.14 documents: howto/migrate-to-documents.md
  - Recover from a failed rollout: howto/recover-a-failed-rollout.md
  - Update versions with Renovate: howto/renovate.md
  - Restore etcd: howto/restore-etcd.md
  - Move the controller: howto/restore-the-controller.md
  - Two controllers: howto/two-controllers.md
- Reference:
  - Commands:
    - reference/cli/index.md
    - Get started: reference/cli/start.md
    - Inventory and boot files: reference/cli/inventory.md
    - Clusters: reference/cli/clusters.md
    - Status: reference/cli/status.md
    - Machines: reference/cli/machines.md
    - The service: reference/cli/service.md
    - Other: reference/cli/program.md
  - provision.yaml: configuration.md
  - provision.yaml keys: reference/configuration.md
  - Events, states, causes: reference/events.md
  - Rollout reasons and verdicts: reference/rollouts.md
  - Effects of config changes: reference/effects.md
  - Patches: reference/patches.md
  - Power drivers: reference/power-drivers.md
  - Console messages: reference/console-messages.md
  - Doctor checks: reference/doctor.md
  - Metrics: reference/metrics.md
  - Alerts: reference/alerts.md
  - State transitions: reference/moves.md
  - Admin API: reference/api.md
  - Inventory fields and rules: reference/inventory.md
  - Template functions: reference/templates.md
  - BMC vendors and errors: reference/bmc.md
  - Limits: limits.md
- Background:
  - Architecture: architecture.md
  - Security: security.md
  - Performance: performance.md
  - What is not proven: unproven.md
- Source code: https://github.com/talos-provision/provision
