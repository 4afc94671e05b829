# These are the Prometheus alert rules for provision. They assume that the scrape job is called
# provision, as in prometheus.yml beside this file. docs/metrics.md says what to do about each
# alert.
groups:
- name: provision-daemon
  rules:
  - alert: ProvisionDown
    expr: up{job="provision"} == 0
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: 'The daemon on {{ $labels.instance }} cannot be scraped'
      description: 'The daemon is down, or its admin listener refuses the token. While it is down, it does not answer machines that boot.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisiondown
  - alert: ProvisionNoLeader
    expr: max by (site) (provision_site_leader) == 0
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: 'No controller leads the site {{ $labels.site }}'
      description: 'No controller answers DHCP, TFTP or HTTP at the site, and no run makes progress. /readyz of each controller says why it does not lead.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisionnoleader
  - alert: ProvisionTwoLeaders
    expr: sum by (site) (provision_site_leader) > 1
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: '{{ $value }} controllers lead the site {{ $labels.site }}'
      description: 'The controllers use different states, or the same state under two names. Give all controllers of a site the same state.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisiontwoleaders
  - alert: ProvisionStateUnreachable
    expr: provision_state_reachable == 0
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.instance }} does not reach its state'
      description: 'No new work starts until etcd answers again. Check etcd and the network connection to it.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisionstateunreachable
- name: provision-inventory
  rules:
  - alert: ProvisionInventoryRefused
    expr: provision_inventory_refused == 1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} refuses the newest inventory'
      description: 'The last valid inventory stays in use. `provision inventory validate` and the log say what is wrong, by file and line.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisioninventoryrefused
  - alert: ProvisionUpgradeBlocked
    expr: max by (cluster) (provision_upgrade_blocked) == 1
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: 'The upgrade of {{ $labels.cluster }} cannot go on'
      description: '`provision status --cluster {{ $labels.cluster }}` names the nodes, the cause and the remedy.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisionupgradeblocked
- name: provision-nodes
  rules:
  - alert: ProvisionNodesFailed
    expr: max by (cluster) (provision_nodes{state="Failed"}) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $value }} nodes of {{ $labels.cluster }} have failed'
      description: '`provision status --cluster {{ $labels.cluster }}` shows why each node failed and what to do.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisionnodesfailed
  - alert: ProvisionNodeStuck
    expr: max by (cluster, state) (provision_node_longest_in_state_seconds{state=~"PowerCycled|Booting|Maintenance|Configured|Installed"}) > 3600
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: 'A node of {{ $labels.cluster }} has been {{ $labels.state }} for {{ $value | humanizeDuration }}'
      description: 'A timeout should have moved the node out of this state. `provision status --cluster {{ $labels.cluster }}` names the node.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisionnodestuck
  - alert: ProvisionUnknownMachines
    expr: increase(provision_boot_scripts_total{kind="unknown"}[30m]) > 0
    for: 10m
    labels:
      severity: info
    annotations:
      summary: 'Machines that are not in the inventory boot from {{ $labels.instance }}'
      description: 'They are sent to their own disks. `provision inventory discover` lists them as files for the inventory.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisionunknownmachines
- name: provision-bmc
  rules:
  - alert: ProvisionBMCErrors
    expr: |-
      sum by (job) (rate(provision_bmc_requests_total{outcome=~"unauthorized|server error|timeout|tls|unreachable"}[15m]))
        / sum by (job) (rate(provision_bmc_requests_total{outcome!="cancelled"}[15m])) > 0.2
      and sum by (job) (increase(provision_bmc_requests_total{outcome!="cancelled"}[15m])) >= 20
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: '{{ $value | humanizePercentage }} of the requests to BMCs fail'
      description: 'The cause is the BMC network, the passwords or the firmware. The outcome label of provision_bmc_requests_total shows which.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisionbmcerrors
- name: provision-boot
  rules:
  - alert: ProvisionDHCPPoolNearlyFull
    expr: provision_dhcp_pool_addresses_used / provision_dhcp_pool_addresses > 0.9
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: 'The DHCP range of {{ $labels.subnet }} is {{ $value | humanizePercentage }} full'
      description: 'Widen its range, or shorten the lease. Machines without an address do not boot.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisiondhcppoolnearlyfull
  - alert: ProvisionDHCPNoAddress
    expr: increase(provision_dhcp_ignored_total{reason="no address"}[10m]) > 0
    for: 0m
    labels:
      severity: critical
    annotations:
      summary: 'Machines get no address from {{ $labels.instance }}'
      description: 'The range is used up, or a reserved address is in use by another machine: the log names it.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisiondhcpnoaddress
  - alert: ProvisionLeasesNotWritten
    expr: increase(provision_dhcp_ignored_total{reason="not durable"}[10m]) > 0
    for: 0m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.instance }} cannot write DHCP leases'
      description: 'The daemon confirms no lease until it can write again. Check the disk that holds its folder.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisionleasesnotwritten
- name: provision-assets
  rules:
  - alert: ProvisionAssetCacheNearlyFull
    expr: |-
      provision_assets_size_bytes / (provision_assets_quota_bytes > 0) > 0.9
      or provision_assets_disk_free_bytes < 1e9
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: 'The cache of boot files on {{ $labels.instance }} is nearly full'
      description: 'A boot file that does not fit is not fetched, and no run that needs it begins. Run `provision assets prune --unused-for 720h`, or raise assets.quota.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisionassetcachenearlyfull
  - alert: ProvisionAssetDownloadsFail
    expr: increase(provision_assets_downloads_total{outcome="failed"}[30m]) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} cannot download boot files'
      description: 'Runs that need them do not begin. The log says why: the Image Factory, the uplink or the disk.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisionassetdownloadsfail
- name: provision-webhooks
  rules:
  - alert: ProvisionWebhooksFail
    expr: |-
      sum by (instance, job) (increase(provision_webhook_deliveries_total{outcome="given up"}[2h])) > 0
      or sum by (instance, job) (increase(provision_webhook_deliveries_total{outcome="retried"}[2h])) >= 5
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} cannot deliver webhooks'
      description: 'A receiver does not accept events, so deliveries are being retried or were abandoned. The log shows the receiver and its response.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/metrics.md#provisionwebhooksfail
