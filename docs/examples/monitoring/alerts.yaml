# These are the Prometheus alert rules for provision. They assume that the scrape job is called
# provision, as in prometheus.yml beside this file. docs/reference/alerts.md is made from this
# file.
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
      description: 'The daemon is down, or Prometheus cannot read it. Running machines are not affected, but booting machines get no response unless another daemon leads the site. Check `systemctl status provision` and its log. If it runs, query its /healthz from the Prometheus host: the cause can be a firewall, a certificate or a changed read token.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisiondown
  - alert: ProvisionNoLeader
    expr: max by (site) (provision_site_leader) == 0
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: 'No daemon leads the site {{ $labels.site }}'
      description: 'No daemon serves DHCP, TFTP or HTTP at the site, and no job makes progress. With the read token, /readyz of each daemon says why. Usually another process is using a port of the boot services (67, 69, 8080), the state is unavailable, or the inventory could not be loaded at startup.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnoleader
  - alert: ProvisionTwoLeaders
    expr: sum by (site) (provision_site_leader) > 1
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: '{{ $value }} daemons lead the site {{ $labels.site }}'
      description: 'The daemons use different states, or the same state under two names, so they do not know of each other. Stop one, and give both the same `state`. If they belong to two sites, give them different names in `site`.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisiontwoleaders
  - alert: ProvisionStateUnreachable
    expr: provision_state_reachable == 0
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.instance }} cannot reach or write its state'
      description: 'The daemon starts no new work, and resumes automatically when the state works again. `provision status` names the cause. Free up space on a full disk; for etcd, check `etcdctl endpoint status` and the network.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionstateunreachable
  - alert: ProvisionAdminCertificateExpires
    expr: provision_admin_certificate_expiry_timestamp_seconds - time() < 30 * 86400
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: 'The certificate of the daemon on {{ $labels.instance }} ends within 30 days, or has ended'
      description: 'Once it has expired, no command on another host reaches the daemon, and neither does Prometheus. Renew `admin.certFile`, and send the daemon SIGHUP, as `sudo systemctl reload provision` does.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionadmincertificateexpires
- name: provision-inventory
  rules:
  - alert: ProvisionInventoryRefused
    expr: provision_inventory_refused == 1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} refuses the latest inventory'
      description: 'The latest inventory has an error, or its commit has no valid signature. The last valid one stays in use. `provision inventory validate`, the log and `GET /api/v1/inventory` say what is wrong, by file and line.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisioninventoryrefused
  - alert: ProvisionUpgradeBlocked
    expr: max by (cluster) (provision_upgrade_blocked) == 1
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: 'The rollout of {{ $labels.cluster }} is blocked'
      description: 'Nodes are out of sync with the inventory, and the daemon cannot roll out the change. The cluster keeps running. `provision status --cluster {{ $labels.cluster }}` names the nodes, the cause and the remedy.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionupgradeblocked
  - alert: ProvisionClusterSuspended
    expr: max by (cluster, cause) (provision_cluster_suspended) == 1
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.cluster }} is suspended ({{ $labels.cause }})'
      description: 'The daemon installs, upgrades and configures nothing there, whatever the inventory says. `provision status --cluster {{ $labels.cluster }}` shows why. When that is resolved, run `provision resume --cluster {{ $labels.cluster }}`.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionclustersuspended
- name: provision-nodes
  rules:
  - alert: ProvisionNodeDown
    expr: sum by (cluster) (provision_node_health{status="Down"}) > 0
    for: 15s
    labels:
      severity: critical
    annotations:
      summary: '{{ $value }} nodes of {{ $labels.cluster }} are down'
      description: 'Their Talos does not respond, or is not the expected machine. `provision status --cluster {{ $labels.cluster }}` names them, and says whether their BMCs report them powered off. Nodes that a job is changing do not count. To silence a node during a repair, run `provision hold`.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnodedown
  - alert: ProvisionNodeDegraded
    expr: sum by (cluster) (provision_node_health{status="Degraded"}) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $value }} nodes of {{ $labels.cluster }} are degraded'
      description: 'They run, but their Node or a static pod is not Ready, a Talos controller keeps failing, Talos reports a diagnostic, or their etcd member is unhealthy or has raised an alarm. `provision status --cluster {{ $labels.cluster }}` names the nodes and the failing check.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnodedegraded
  - alert: ProvisionHardwareFault
    expr: sum by (cluster) (provision_nodes_with_hardware_faults) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $value }} nodes of {{ $labels.cluster }} have a hardware fault'
      description: 'They still run, and nothing is blocked. `provision status --cluster {{ $labels.cluster }}` names each part and its place. After the repair, `provision cluster health {{ $labels.cluster }}` makes the daemon ask the BMC again.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionhardwarefault
  - alert: ProvisionNodeHealthUnknown
    expr: sum by (cluster) (provision_node_health{status="Unknown"}) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: 'The health of {{ $value }} nodes of {{ $labels.cluster }} is unknown'
      description: 'The daemon would not notice their outage. It may lack the credentials of the cluster or its own network, the Kubernetes API may be down, or the whole site has lost power. `provision status --cluster {{ $labels.cluster }}` gives the reason.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnodehealthunknown
  - alert: ProvisionProbesFail
    expr: provision_last_probe_timestamp_seconds == 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} is not probing its nodes'
      description: 'No probe of the nodes has finished since the daemon became leader, so an outage would raise no alert. Its log has the cause.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionprobesfail
  - alert: ProvisionNodesFailed
    expr: max by (cluster) (provision_nodes{state="Failed"}) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $value }} nodes of {{ $labels.cluster }} have failed'
      description: '`provision status --cluster {{ $labels.cluster }}` shows why each node failed and what to do. The alert resolves when the nodes have been retried successfully, or have left the inventory.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnodesfailed
  - alert: ProvisionNodeStuck
    expr: max by (cluster, state) (provision_node_longest_in_state_seconds{state=~"PowerCycled|Booting|Maintenance|Configured|Installed"}) > 3600
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: 'A node of {{ $labels.cluster }} has been {{ $labels.state }} for {{ $value | humanizeDuration }}'
      description: 'A timeout in `budgets` should have moved the node out of this state. If your budgets are longer than an hour, raise the threshold of this alert; otherwise this is a bug. `provision status --cluster {{ $labels.cluster }}` names the node, and `provision events` shows its history.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnodestuck
  - alert: ProvisionUnknownMachines
    expr: increase(provision_boot_scripts_total{kind="unknown"}[30m]) > 0
    for: 10m
    labels:
      severity: info
    annotations:
      summary: 'Machines that are not in the inventory boot from {{ $labels.instance }}'
      description: 'Machines that are not in the inventory request a boot script, and are sent to their own disks. `provision status --unknown` lists them, each with a file that would add it to the inventory.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionunknownmachines
- name: provision-clusters
  rules:
  - alert: ProvisionClusterUnhealthy
    expr: |-
      max by (cluster) (provision_cluster_health{status="Unhealthy"}) == 1
      unless sum by (cluster) (provision_node_health{status=~"Down|Degraded|Held"}) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.cluster }} is unhealthy'
      description: 'No node is down or degraded, so the fault concerns the whole cluster, such as an etcd member that belongs to no node, or an expired CA. `provision status --cluster {{ $labels.cluster }}` names it and its remedy.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionclusterunhealthy
  - alert: ProvisionEtcdNearlyFull
    expr: max by (cluster) (provision_etcd_db_size_bytes / provision_etcd_db_quota_bytes) > 0.8
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: 'etcd of {{ $labels.cluster }} has {{ $value | humanizePercentage }} of its quota'
      description: 'At its quota, etcd takes no more writes. `provision cluster defrag {{ $labels.cluster }}` frees the unused space. If `provision_etcd_db_in_use_bytes` is close to the quota too, raise `cluster.etcd.extraArgs.quota-backend-bytes`.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionetcdnearlyfull
  - alert: ProvisionCertificateExpires
    expr: min by (cluster, certificate) (provision_certificate_expiry_timestamp_seconds) - time() < 30 * 86400
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: 'The certificate {{ $labels.certificate }} of {{ $labels.cluster }} ends within 30 days, or has ended'
      description: 'Without a valid talosconfig, the daemon cannot reach the nodes. Without a valid CA, the cluster stops working. `provision status --cluster {{ $labels.cluster }}` has the date and the remedy.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisioncertificateexpires
- name: provision-backups
  rules:
  - alert: ProvisionBackupFailing
    expr: max by (cluster) (provision_backup_failing) == 1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: 'etcd backups of {{ $labels.cluster }} fail'
      description: 'The daemon retries, and keeps the older snapshots. `provision cluster backup take {{ $labels.cluster }}` retries immediately, and prints the cause. Usually the storage is full or unreachable, its credentials have changed, or etcd has no quorum.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionbackupfailing
  - alert: ProvisionBackupTooOld
    expr: |-
      time() - max by (cluster) (provision_backup_last_success_timestamp_seconds)
        > 2 * max by (cluster) (provision_backup_interval_seconds > 0)
    for: 30m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.cluster }} has no recent etcd backup'
      description: 'There is no snapshot, or the latest one is more than twice `backup.interval` old. A restore would lose everything since then. `provision cluster backup take {{ $labels.cluster }}` takes one, or prints why it cannot.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionbackuptooold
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
      summary: '{{ $value | humanizePercentage }} of BMC requests fail'
      description: 'The label `outcome` shows why BMC requests fail. `unauthorized` means a changed password, `unreachable` and `timeout` the network, and `tls` a certificate. After `server error`, a BMC reset often helps. `missing` does not count, because some firmware lacks parts of Redfish.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionbmcerrors
- name: provision-boot
  rules:
  - alert: ProvisionDHCPPoolNearlyFull
    expr: provision_dhcp_pool_addresses_used / provision_dhcp_pool_addresses > 0.9
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: 'The DHCP range of {{ $labels.subnet }} is {{ $value | humanizePercentage }} full'
      description: 'Machines without an address do not boot. Widen the range in `dhcp.subnets`, shorten its lease, or give nodes a `mac` and an `ip`, because a reservation uses no address of the range.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisiondhcppoolnearlyfull
  - alert: ProvisionDHCPNoAddress
    expr: increase(provision_dhcp_ignored_total{reason="no address"}[10m]) > 0
    for: 0m
    labels:
      severity: critical
    annotations:
      summary: 'Machines get no address from {{ $labels.instance }}'
      description: 'A machine got no address, because the range is exhausted or another machine uses its reserved address. The log has the MAC and the address.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisiondhcpnoaddress
  - alert: ProvisionLeasesNotWritten
    expr: increase(provision_dhcp_ignored_total{reason="not durable"}[10m]) > 0
    for: 0m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.instance }} cannot write DHCP leases'
      description: 'The daemon does not acknowledge a lease that it cannot write, because a restart would forget it. Free up space in the state directory, or find out why it cannot be written.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionleasesnotwritten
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
      summary: 'The boot file cache on {{ $labels.instance }} is nearly full'
      description: 'A boot file that does not fit is not fetched, and no job that needs it starts. `provision assets prune --unused-for 720h` keeps the files that were used in the last 30 days. You can also raise `assets.quota`, or move `assets.cache` to another disk.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionassetcachenearlyfull
  - alert: ProvisionAssetDownloadsFail
    expr: increase(provision_assets_downloads_total{outcome="failed"}[30m]) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} cannot download boot files'
      description: 'Jobs that need these boot files stop before they touch a machine. The log has the reason. If the Image Factory cannot be reached, use `provision assets pull` on another host and `provision assets import` here.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionassetdownloadsfail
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
      description: 'A receiver refuses its messages, or cannot be reached. Each message is retried for a day and then dropped. The log names the receiver and its response, and `provision events` has the same events.'
      runbook_url: https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionwebhooksfail
