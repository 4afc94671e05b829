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
  - quickstart.md
  - virtual-machines.md
  - basics.md
  - concepts.md
  - unproven.md
  - install.md
  - first-rack.md
  - Tutorial: managed-from-git.md
- Set up:
  - inventory.md
  - network.md
  - bmc.md
  - without-a-bmc.md
  - bootstrap.md
  - migration.md
- Change:
  - configs.md
  - Upgrade Talos and Kubernetes: upgrades.md
  - workloads.md
  - storage.md
  - nodes.md
  - secrets.md
- Operate:
  - operations.md
  - health.md
  - gitops.md
  - backups.md
  - troubleshooting.md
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
  - Files:
    - reference/configuration.md
    - reference/inventory.md
    - reference/inventory-format.md
    - reference/machine-configs.md
    - reference/patches.md
    - reference/templates.md
    - reference/effects.md
    - reference/limits.md
  - Jobs:
    - reference/safety.md
    - reference/installation.md
    - How rollouts work: reference/rollout-rules.md
    - reference/node-lifecycle.md
    - reference/backups.md
    - reference/secrets.md
    - reference/adoption.md
  - Hardware:
    - reference/boot.md
    - reference/bmc-behaviour.md
    - reference/bmc.md
    - reference/power-drivers.md
  - Daemon:
    - reference/daemon.md
    - reference/deployment.md
    - reference/pipelines.md
    - reference/monitoring.md
    - reference/metrics.md
    - reference/alerts.md
    - reference/webhooks.md
    - reference/api.md
  - Codes and messages:
    - reference/events.md
    - Codes of refused and failed rollouts: reference/rollouts.md
    - reference/moves.md
    - reference/doctor.md
    - reference/console-messages.md
  - reference/security.md
  - Update the provision program: reference/upgrading.md
  - reference/comparison.md
- Contributing:
  - contributing/architecture.md
  - contributing/internals.md
  - contributing/testing.md
  - contributing/stand-ins.md
  - contributing/recipes.md
  - contributing/coverage.md
  - contributing/performance.md
- Source code: https://github.com/talos-provision/provision
