# Tests of alerts.yaml: promtool test rules alerts_test.yaml. Each rule fires when it should, and not when it should not.
rule_files:
- alerts.yaml

evaluation_interval: 1m

tests:
- name: a daemon that is down
  interval: 1m
  input_series:
  - series: 'up{instance="10.0.0.10:9090",job="provision"}'
    values: '1 1 0x20'
  alert_rule_test:
  - eval_time: 10m
    alertname: ProvisionDown
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        severity: 'critical'
      exp_annotations:
        summary: 'The daemon on 10.0.0.10:9090 cannot be scraped'
        description: 'The daemon is down, or Prometheus cannot read it. Running machines are not affected, but booting machines get no response unless another daemon leads the site. Check `systemctl status provision` and its log. If it runs, query its /healthz from the Prometheus host: the cause can be a firewall, a certificate or a changed read token.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisiondown'
- name: a daemon that is started anew
  interval: 1m
  input_series:
  - series: 'up{instance="10.0.0.10:9090",job="provision"}'
    values: '1 1 0x2 1x20'
  alert_rule_test:
  - eval_time: 10m
    alertname: ProvisionDown
    exp_alerts: []
- name: members that are down, beside held ones and ones in a rollout
  interval: 1m
  input_series:
  - series: 'provision_node_health{cluster="prod",status="Down",instance="10.0.0.10:9090",job="provision"}'
    values: '0 0 0 2x10 0x5'
  - series: 'provision_node_health{cluster="prod",status="Held",instance="10.0.0.10:9090",job="provision"}'
    values: '1x20'
  - series: 'provision_node_health{cluster="prod",status="Progressing",instance="10.0.0.10:9090",job="provision"}'
    values: '1x20'
  alert_rule_test:
  - eval_time: 2m
    alertname: ProvisionNodeDown
    exp_alerts: []
  - eval_time: 4m
    alertname: ProvisionNodeDown
    exp_alerts:
    - exp_labels:
        cluster: 'prod'
        severity: 'critical'
      exp_annotations:
        summary: '2 nodes of prod are down'
        description: 'Their Talos does not respond, or is not the expected machine. `provision status --cluster prod` names them, and says whether their BMCs report them powered off. Nodes that a job is changing do not count. To silence a node during a repair, run `provision hold`.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnodedown'
  - eval_time: 15m
    alertname: ProvisionNodeDown
    exp_alerts: []
- name: members that are degraded, beside held ones and ones in a rollout
  interval: 1m
  input_series:
  - series: 'provision_node_health{cluster="prod",status="Degraded",instance="10.0.0.10:9090",job="provision"}'
    values: '0 0 0 2x10 0x5'
  - series: 'provision_node_health{cluster="prod",status="Held",instance="10.0.0.10:9090",job="provision"}'
    values: '1x20'
  - series: 'provision_node_health{cluster="prod",status="Progressing",instance="10.0.0.10:9090",job="provision"}'
    values: '1x20'
  alert_rule_test:
  - eval_time: 7m
    alertname: ProvisionNodeDegraded
    exp_alerts: []
  - eval_time: 8m
    alertname: ProvisionNodeDegraded
    exp_alerts:
    - exp_labels:
        cluster: 'prod'
        severity: 'warning'
      exp_annotations:
        summary: '2 nodes of prod are degraded'
        description: 'They run, but their Node or a static pod is not Ready, a Talos controller keeps failing, Talos reports a diagnostic, or their etcd member is unhealthy or has raised an alarm. `provision status --cluster prod` names the nodes and the failing check.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnodedegraded'
  - eval_time: 15m
    alertname: ProvisionNodeDegraded
    exp_alerts: []
- name: members with a faulty part
  interval: 1m
  input_series:
  - series: 'provision_nodes_with_hardware_faults{cluster="prod",instance="10.0.0.10:9090",job="provision"}'
    values: '0 0 0 2x10 0x5'
  alert_rule_test:
  - eval_time: 7m
    alertname: ProvisionHardwareFault
    exp_alerts: []
  - eval_time: 8m
    alertname: ProvisionHardwareFault
    exp_alerts:
    - exp_labels:
        cluster: 'prod'
        severity: 'warning'
      exp_annotations:
        summary: '2 nodes of prod have a hardware fault'
        description: 'They still run, and nothing is blocked. `provision status --cluster prod` names each part and its place. After the repair, `provision cluster health prod` makes the daemon ask the BMC again.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionhardwarefault'
  - eval_time: 15m
    alertname: ProvisionHardwareFault
    exp_alerts: []
- name: members that are unknown, beside held ones and ones in a rollout
  interval: 1m
  input_series:
  - series: 'provision_node_health{cluster="prod",status="Unknown",instance="10.0.0.10:9090",job="provision"}'
    values: '0 0 0 2x10 0x5'
  - series: 'provision_node_health{cluster="prod",status="Held",instance="10.0.0.10:9090",job="provision"}'
    values: '1x20'
  - series: 'provision_node_health{cluster="prod",status="Progressing",instance="10.0.0.10:9090",job="provision"}'
    values: '1x20'
  alert_rule_test:
  - eval_time: 7m
    alertname: ProvisionNodeHealthUnknown
    exp_alerts: []
  - eval_time: 8m
    alertname: ProvisionNodeHealthUnknown
    exp_alerts:
    - exp_labels:
        cluster: 'prod'
        severity: 'warning'
      exp_annotations:
        summary: 'The health of 2 nodes of prod is unknown'
        description: 'The daemon would not notice their outage. It may lack the credentials of the cluster or its own network, the Kubernetes API may be down, or the whole site has lost power. `provision status --cluster prod` gives the reason.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnodehealthunknown'
  - eval_time: 15m
    alertname: ProvisionNodeHealthUnknown
    exp_alerts: []
- name: a leader whose first sweep does not succeed, beside one that has just started
  interval: 1m
  input_series:
  - series: 'provision_last_probe_timestamp_seconds{instance="10.0.0.10:9090",job="provision"}'
    values: '0x9 600+60x5'
  - series: 'provision_last_probe_timestamp_seconds{instance="10.0.1.10:9090",job="provision"}'
    values: '0 60+60x14'
  alert_rule_test:
  - eval_time: 4m
    alertname: ProvisionProbesFail
    exp_alerts: []
  - eval_time: 6m
    alertname: ProvisionProbesFail
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        severity: 'warning'
      exp_annotations:
        summary: '10.0.0.10:9090 is not probing its nodes'
        description: 'No probe of the nodes has finished since the daemon became leader, so an outage would raise no alert. Its log has the cause.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionprobesfail'
  - eval_time: 11m
    alertname: ProvisionProbesFail
    exp_alerts: []
- name: a site whose daemons all stand by
  interval: 1m
  input_series:
  - series: 'provision_site_leader{site="paris",instance="10.0.0.10:9090",job="provision"}'
    values: '1 1 0x20'
  - series: 'provision_site_leader{site="paris",instance="10.0.0.11:9090",job="provision"}'
    values: '0x20'
  alert_rule_test:
  - eval_time: 10m
    alertname: ProvisionNoLeader
    exp_alerts:
    - exp_labels:
        severity: 'critical'
        site: 'paris'
      exp_annotations:
        summary: 'No daemon leads the site paris'
        description: 'No daemon serves DHCP, TFTP or HTTP at the site, and no job makes progress. With the read token, /readyz of each daemon says why. Usually another process is using a port of the boot services (67, 69, 8080), the state is unavailable, or the inventory could not be loaded at startup.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnoleader'
- name: a standby that takes over
  interval: 1m
  input_series:
  - series: 'provision_site_leader{site="paris",instance="10.0.0.10:9090",job="provision"}'
    values: '1 1 0x20'
  - series: 'provision_site_leader{site="paris",instance="10.0.0.11:9090",job="provision"}'
    values: '0x2 1x20'
  alert_rule_test:
  - eval_time: 10m
    alertname: ProvisionNoLeader
    exp_alerts: []
- name: two daemons that both lead
  interval: 1m
  input_series:
  - series: 'provision_site_leader{site="paris",instance="10.0.0.10:9090",job="provision"}'
    values: '1x20'
  - series: 'provision_site_leader{site="paris",instance="10.0.0.11:9090",job="provision"}'
    values: '0 0 1x20'
  alert_rule_test:
  - eval_time: 10m
    alertname: ProvisionTwoLeaders
    exp_alerts:
    - exp_labels:
        severity: 'critical'
        site: 'paris'
      exp_annotations:
        summary: '2 daemons lead the site paris'
        description: 'The daemons use different states, or the same state under two names, so they do not know of each other. Stop one, and give both the same `state`. If they belong to two sites, give them different names in `site`.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisiontwoleaders'
- name: leaders of two sites
  interval: 1m
  input_series:
  - series: 'provision_site_leader{site="paris",instance="10.0.0.10:9090",job="provision"}'
    values: '1x20'
  - series: 'provision_site_leader{site="rome",instance="10.0.0.11:9090",job="provision"}'
    values: '1x20'
  alert_rule_test:
  - eval_time: 10m
    alertname: ProvisionTwoLeaders
    exp_alerts: []
- name: a daemon that is cut off from etcd
  interval: 1m
  input_series:
  - series: 'provision_state_reachable{instance="10.0.0.10:9090",job="provision"}'
    values: '1 1 0x20'
  alert_rule_test:
  - eval_time: 5m
    alertname: ProvisionStateUnreachable
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        severity: 'critical'
      exp_annotations:
        summary: '10.0.0.10:9090 cannot reach or write its state'
        description: 'The daemon starts no new work, and resumes automatically when the state works again. `provision status` names the cause. Free up space on a full disk; for etcd, check `etcdctl endpoint status` and the network.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionstateunreachable'
- name: a state that is reached
  interval: 1m
  input_series:
  - series: 'provision_state_reachable{instance="10.0.0.10:9090",job="provision"}'
    values: '1x20'
  alert_rule_test:
  - eval_time: 5m
    alertname: ProvisionStateUnreachable
    exp_alerts: []
- name: an inventory with errors
  interval: 1m
  input_series:
  - series: 'provision_inventory_refused{instance="10.0.0.10:9090",job="provision"}'
    values: '0 1x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionInventoryRefused
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        severity: 'warning'
      exp_annotations:
        summary: '10.0.0.10:9090 refuses the latest inventory'
        description: 'The latest inventory has an error, or its commit has no valid signature. The last valid one stays in use. `provision inventory validate`, the log and `GET /api/v1/inventory` say what is wrong, by file and line.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisioninventoryrefused'
- name: an upgrade that is blocked
  interval: 1m
  input_series:
  - series: 'provision_upgrade_blocked{cluster="prod",instance="10.0.0.10:9090",job="provision"}'
    values: '0 1x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionUpgradeBlocked
    exp_alerts: []
  - eval_time: 35m
    alertname: ProvisionUpgradeBlocked
    exp_alerts:
    - exp_labels:
        cluster: 'prod'
        severity: 'warning'
      exp_annotations:
        summary: 'The rollout of prod is blocked'
        description: 'Nodes are out of sync with the inventory, and the daemon cannot roll out the change. The cluster keeps running. `provision status --cluster prod` names the nodes, the cause and the remedy.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionupgradeblocked'
- name: a cluster that stays suspended
  interval: 1m
  input_series:
  - series: 'provision_cluster_suspended{cause="stop",cluster="prod",instance="10.0.0.10:9090",job="provision"}'
    values: '1x70'
  alert_rule_test:
  - eval_time: 50m
    alertname: ProvisionClusterSuspended
    exp_alerts: []
  - eval_time: 65m
    alertname: ProvisionClusterSuspended
    exp_alerts:
    - exp_labels:
        cause: 'stop'
        cluster: 'prod'
        severity: 'warning'
      exp_annotations:
        summary: 'prod is suspended (stop)'
        description: 'The daemon installs, upgrades and configures nothing there, whatever the inventory says. `provision status --cluster prod` shows why. When that is resolved, run `provision resume --cluster prod`.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionclustersuspended'
- name: an inventory that was mended
  interval: 1m
  input_series:
  - series: 'provision_inventory_refused{instance="10.0.0.10:9090",job="provision"}'
    values: '0 1x5 0x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionInventoryRefused
    exp_alerts: []
- name: nodes that failed, as two daemons tell of them
  interval: 1m
  input_series:
  - series: 'provision_nodes{cluster="prod",state="Failed",instance="10.0.0.10:9090",job="provision"}'
    values: '0 3x20'
  - series: 'provision_nodes{cluster="prod",state="Failed",instance="10.0.0.11:9090",job="provision"}'
    values: '0 3x20'
  alert_rule_test:
  - eval_time: 10m
    alertname: ProvisionNodesFailed
    exp_alerts:
    - exp_labels:
        cluster: 'prod'
        severity: 'warning'
      exp_annotations:
        summary: '3 nodes of prod have failed'
        description: '`provision status --cluster prod` shows why each node failed and what to do. The alert resolves when the nodes have been retried successfully, or have left the inventory.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnodesfailed'
- name: nodes that came up
  interval: 1m
  input_series:
  - series: 'provision_nodes{cluster="prod",state="Maintenance",instance="10.0.0.10:9090",job="provision"}'
    values: '3x20'
  alert_rule_test:
  - eval_time: 10m
    alertname: ProvisionNodesFailed
    exp_alerts: []
- name: a node that boots for more than an hour
  interval: 1m
  input_series:
  - series: 'provision_node_longest_in_state_seconds{cluster="prod",state="Booting",instance="10.0.0.10:9090",job="provision"}'
    values: '0+60x120'
  alert_rule_test:
  - eval_time: 70m
    alertname: ProvisionNodeStuck
    exp_alerts:
    - exp_labels:
        cluster: 'prod'
        severity: 'warning'
        state: 'Booting'
      exp_annotations:
        summary: 'A node of prod has been Booting for 1h 10m 0s'
        description: 'A timeout in `budgets` should have moved the node out of this state. If your budgets are longer than an hour, raise the threshold of this alert; otherwise this is a bug. `provision status --cluster prod` names the node, and `provision events` shows its history.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionnodestuck'
- name: a node that boots for half an hour
  interval: 1m
  input_series:
  - series: 'provision_node_longest_in_state_seconds{cluster="prod",state="Booting",instance="10.0.0.10:9090",job="provision"}'
    values: '0+60x30 0x60'
  alert_rule_test:
  - eval_time: 70m
    alertname: ProvisionNodeStuck
    exp_alerts: []
- name: a node that waits for its turn
  interval: 1m
  input_series:
  - series: 'provision_node_longest_in_state_seconds{cluster="prod",state="Identified",instance="10.0.0.10:9090",job="provision"}'
    values: '0+60x120'
  alert_rule_test:
  - eval_time: 70m
    alertname: ProvisionNodeStuck
    exp_alerts: []
- name: a stranger in the boot network
  interval: 1m
  input_series:
  - series: 'provision_boot_scripts_total{kind="unknown",instance="10.0.0.10:9090",job="provision"}'
    values: '0 0 5+1x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionUnknownMachines
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        kind: 'unknown'
        severity: 'info'
      exp_annotations:
        summary: 'Machines that are not in the inventory boot from 10.0.0.10:9090'
        description: 'Machines that are not in the inventory request a boot script, and are sent to their own disks. `provision status --unknown` lists them, each with a file that would add it to the inventory.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionunknownmachines'
- name: nodes that are known
  interval: 1m
  input_series:
  - series: 'provision_boot_scripts_total{kind="unknown",instance="10.0.0.10:9090",job="provision"}'
    values: '0x40'
  - series: 'provision_boot_scripts_total{kind="install",instance="10.0.0.10:9090",job="provision"}'
    values: '0+1x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionUnknownMachines
    exp_alerts: []
- name: BMCs of which many time out
  interval: 1m
  input_series:
  - series: 'provision_bmc_requests_total{operation="system",outcome="ok",instance="10.0.0.10:9090",job="provision"}'
    values: '0+60x40'
  - series: 'provision_bmc_requests_total{operation="system",outcome="timeout",instance="10.0.0.10:9090",job="provision"}'
    values: '0+40x40'
  alert_rule_test:
  - eval_time: 40m
    alertname: ProvisionBMCErrors
    exp_alerts:
    - exp_labels:
        job: 'provision'
        severity: 'warning'
      exp_annotations:
        summary: '40% of BMC requests fail'
        description: 'The label `outcome` shows why BMC requests fail. `unauthorized` means a changed password, `unreachable` and `timeout` the network, and `tls` a certificate. After `server error`, a BMC reset often helps. `missing` does not count, because some firmware lacks parts of Redfish.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionbmcerrors'
- name: BMCs of which few time out
  interval: 1m
  input_series:
  - series: 'provision_bmc_requests_total{operation="system",outcome="ok",instance="10.0.0.10:9090",job="provision"}'
    values: '0+90x40'
  - series: 'provision_bmc_requests_total{operation="system",outcome="timeout",instance="10.0.0.10:9090",job="provision"}'
    values: '0+10x40'
  alert_rule_test:
  - eval_time: 40m
    alertname: ProvisionBMCErrors
    exp_alerts: []
- name: firmware that lacks a part of Redfish
  interval: 1m
  input_series:
  - series: 'provision_bmc_requests_total{operation="system",outcome="ok",instance="10.0.0.10:9090",job="provision"}'
    values: '0+50x40'
  - series: 'provision_bmc_requests_total{operation="system",outcome="missing",instance="10.0.0.10:9090",job="provision"}'
    values: '0+50x40'
  alert_rule_test:
  - eval_time: 40m
    alertname: ProvisionBMCErrors
    exp_alerts: []
- name: one request that failed
  interval: 1m
  input_series:
  - series: 'provision_bmc_requests_total{operation="system",outcome="ok",instance="10.0.0.10:9090",job="provision"}'
    values: '0x40'
  - series: 'provision_bmc_requests_total{operation="system",outcome="timeout",instance="10.0.0.10:9090",job="provision"}'
    values: '0 1x40'
  alert_rule_test:
  - eval_time: 12m
    alertname: ProvisionBMCErrors
    exp_alerts: []
- name: a range that is nearly used up
  interval: 1m
  input_series:
  - series: 'provision_dhcp_pool_addresses_used{subnet="10.0.0.0/24",instance="10.0.0.10:9090",job="provision"}'
    values: '50 95x40'
  - series: 'provision_dhcp_pool_addresses{subnet="10.0.0.0/24",instance="10.0.0.10:9090",job="provision"}'
    values: '100x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionDHCPPoolNearlyFull
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        severity: 'warning'
        subnet: '10.0.0.0/24'
      exp_annotations:
        summary: 'The DHCP range of 10.0.0.0/24 is 95% full'
        description: 'Machines without an address do not boot. Widen the range in `dhcp.subnets`, shorten its lease, or give nodes a `mac` and an `ip`, because a reservation uses no address of the range.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisiondhcppoolnearlyfull'
- name: a range with room
  interval: 1m
  input_series:
  - series: 'provision_dhcp_pool_addresses_used{subnet="10.0.0.0/24",instance="10.0.0.10:9090",job="provision"}'
    values: '80x40'
  - series: 'provision_dhcp_pool_addresses{subnet="10.0.0.0/24",instance="10.0.0.10:9090",job="provision"}'
    values: '100x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionDHCPPoolNearlyFull
    exp_alerts: []
- name: a subnet of reservations only
  interval: 1m
  input_series:
  - series: 'provision_dhcp_pool_addresses_used{subnet="10.0.0.0/24",instance="10.0.0.10:9090",job="provision"}'
    values: '0x40'
  - series: 'provision_dhcp_pool_addresses{subnet="10.0.0.0/24",instance="10.0.0.10:9090",job="provision"}'
    values: '0x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionDHCPPoolNearlyFull
    exp_alerts: []
- name: machines that get no address
  interval: 1m
  input_series:
  - series: 'provision_dhcp_ignored_total{reason="no address",instance="10.0.0.10:9090",job="provision"}'
    values: '0 0 2+1x10'
  alert_rule_test:
  - eval_time: 5m
    alertname: ProvisionDHCPNoAddress
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        reason: 'no address'
        severity: 'critical'
      exp_annotations:
        summary: 'Machines get no address from 10.0.0.10:9090'
        description: 'A machine got no address, because the range is exhausted or another machine uses its reserved address. The log has the MAC and the address.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisiondhcpnoaddress'
- name: machines of another DHCP server
  interval: 1m
  input_series:
  - series: 'provision_dhcp_ignored_total{reason="no address",instance="10.0.0.10:9090",job="provision"}'
    values: '0x20'
  - series: 'provision_dhcp_ignored_total{reason="other server",instance="10.0.0.10:9090",job="provision"}'
    values: '0+5x20'
  alert_rule_test:
  - eval_time: 5m
    alertname: ProvisionDHCPNoAddress
    exp_alerts: []
- name: a disk that takes no leases
  interval: 1m
  input_series:
  - series: 'provision_dhcp_ignored_total{reason="not durable",instance="10.0.0.10:9090",job="provision"}'
    values: '0 0 2+1x10'
  alert_rule_test:
  - eval_time: 5m
    alertname: ProvisionLeasesNotWritten
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        reason: 'not durable'
        severity: 'critical'
      exp_annotations:
        summary: '10.0.0.10:9090 cannot write DHCP leases'
        description: 'The daemon does not acknowledge a lease that it cannot write, because a restart would forget it. Free up space in the state directory, or find out why it cannot be written.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionleasesnotwritten'
- name: a disk that takes leases
  interval: 1m
  input_series:
  - series: 'provision_dhcp_ignored_total{reason="not durable",instance="10.0.0.10:9090",job="provision"}'
    values: '0x20'
  alert_rule_test:
  - eval_time: 5m
    alertname: ProvisionLeasesNotWritten
    exp_alerts: []
- name: a cache that is as large as its quota
  interval: 1m
  input_series:
  - series: 'provision_assets_size_bytes{instance="10.0.0.10:9090",job="provision"}'
    values: '9.5e9x40'
  - series: 'provision_assets_quota_bytes{instance="10.0.0.10:9090",job="provision"}'
    values: '1e10x40'
  - series: 'provision_assets_disk_free_bytes{instance="10.0.0.10:9090",job="provision"}'
    values: '5e10x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionAssetCacheNearlyFull
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        severity: 'warning'
      exp_annotations:
        summary: 'The boot file cache on 10.0.0.10:9090 is nearly full'
        description: 'A boot file that does not fit is not fetched, and no job that needs it starts. `provision assets prune --unused-for 720h` keeps the files that were used in the last 30 days. You can also raise `assets.quota`, or move `assets.cache` to another disk.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionassetcachenearlyfull'
- name: a disk that is nearly full
  interval: 1m
  input_series:
  - series: 'provision_assets_size_bytes{instance="10.0.0.10:9090",job="provision"}'
    values: '9.5e9x40'
  - series: 'provision_assets_quota_bytes{instance="10.0.0.10:9090",job="provision"}'
    values: '0x40'
  - series: 'provision_assets_disk_free_bytes{instance="10.0.0.10:9090",job="provision"}'
    values: '5e8x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionAssetCacheNearlyFull
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        severity: 'warning'
      exp_annotations:
        summary: 'The boot file cache on 10.0.0.10:9090 is nearly full'
        description: 'A boot file that does not fit is not fetched, and no job that needs it starts. `provision assets prune --unused-for 720h` keeps the files that were used in the last 30 days. You can also raise `assets.quota`, or move `assets.cache` to another disk.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionassetcachenearlyfull'
- name: a cache without a quota and a disk with room
  interval: 1m
  input_series:
  - series: 'provision_assets_size_bytes{instance="10.0.0.10:9090",job="provision"}'
    values: '9.5e9x40'
  - series: 'provision_assets_quota_bytes{instance="10.0.0.10:9090",job="provision"}'
    values: '0x40'
  - series: 'provision_assets_disk_free_bytes{instance="10.0.0.10:9090",job="provision"}'
    values: '5e10x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionAssetCacheNearlyFull
    exp_alerts: []
- name: downloads that fail
  interval: 1m
  input_series:
  - series: 'provision_assets_downloads_total{outcome="failed",instance="10.0.0.10:9090",job="provision"}'
    values: '0 0 1x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionAssetDownloadsFail
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        outcome: 'failed'
        severity: 'warning'
      exp_annotations:
        summary: '10.0.0.10:9090 cannot download boot files'
        description: 'Jobs that need these boot files stop before they touch a machine. The log has the reason. If the Image Factory cannot be reached, use `provision assets pull` on another host and `provision assets import` here.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionassetdownloadsfail'
- name: downloads that nobody waits for
  interval: 1m
  input_series:
  - series: 'provision_assets_downloads_total{outcome="failed",instance="10.0.0.10:9090",job="provision"}'
    values: '0x40'
  - series: 'provision_assets_downloads_total{outcome="cancelled",instance="10.0.0.10:9090",job="provision"}'
    values: '0+1x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionAssetDownloadsFail
    exp_alerts: []
- name: a receiver that is given up
  interval: 1m
  input_series:
  - series: 'provision_webhook_deliveries_total{outcome="given up",instance="10.0.0.10:9090",job="provision"}'
    values: '0 0 1x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionWebhooksFail
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        severity: 'warning'
      exp_annotations:
        summary: '10.0.0.10:9090 cannot deliver webhooks'
        description: 'A receiver refuses its messages, or cannot be reached. Each message is retried for a day and then dropped. The log names the receiver and its response, and `provision events` has the same events.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionwebhooksfail'
- name: a receiver that is asked again and again
  interval: 1m
  input_series:
  - series: 'provision_webhook_deliveries_total{outcome="given up",instance="10.0.0.10:9090",job="provision"}'
    values: '0x40'
  - series: 'provision_webhook_deliveries_total{outcome="retried",instance="10.0.0.10:9090",job="provision"}'
    values: '0+1x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionWebhooksFail
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        severity: 'warning'
      exp_annotations:
        summary: '10.0.0.10:9090 cannot deliver webhooks'
        description: 'A receiver refuses its messages, or cannot be reached. Each message is retried for a day and then dropped. The log names the receiver and its response, and `provision events` has the same events.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionwebhooksfail'
- name: a receiver that took it at the second try
  interval: 1m
  input_series:
  - series: 'provision_webhook_deliveries_total{outcome="given up",instance="10.0.0.10:9090",job="provision"}'
    values: '0x40'
  - series: 'provision_webhook_deliveries_total{outcome="retried",instance="10.0.0.10:9090",job="provision"}'
    values: '0 1x40'
  - series: 'provision_webhook_deliveries_total{outcome="delivered",instance="10.0.0.10:9090",job="provision"}'
    values: '0 1x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionWebhooksFail
    exp_alerts: []
- name: backups that keep failing, and those that a retry mends
  interval: 1m
  input_series:
  - series: 'provision_backup_failing{cluster="prod",instance="10.0.0.10:9090",job="provision"}'
    values: '0 1x30'
  - series: 'provision_backup_failing{cluster="lab",instance="10.0.0.10:9090",job="provision"}'
    values: '0 1x7 0x22'
  alert_rule_test:
  - eval_time: 5m
    alertname: ProvisionBackupFailing
    exp_alerts: []
  - eval_time: 20m
    alertname: ProvisionBackupFailing
    exp_alerts:
    - exp_labels:
        cluster: 'prod'
        severity: 'warning'
      exp_annotations:
        summary: 'etcd backups of prod fail'
        description: 'The daemon retries, and keeps the older snapshots. `provision cluster backup take prod` retries immediately, and prints the cause. Usually the storage is full or unreachable, its credentials have changed, or etcd has no quorum.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionbackupfailing'
- name: an old backup, regular ones, and an old one without a schedule
  interval: 1m
  input_series:
  - series: 'provision_backup_last_success_timestamp_seconds{cluster="prod",instance="10.0.0.10:9090",job="provision"}'
    values: '600x200'
  - series: 'provision_backup_interval_seconds{cluster="prod",instance="10.0.0.10:9090",job="provision"}'
    values: '3600x200'
  - series: 'provision_backup_last_success_timestamp_seconds{cluster="lab",instance="10.0.0.10:9090",job="provision"}'
    values: '0x59 3600x59 7200x59 10800x20'
  - series: 'provision_backup_interval_seconds{cluster="lab",instance="10.0.0.10:9090",job="provision"}'
    values: '3600x200'
  - series: 'provision_backup_last_success_timestamp_seconds{cluster="manual",instance="10.0.0.10:9090",job="provision"}'
    values: '600x200'
  - series: 'provision_backup_interval_seconds{cluster="manual",instance="10.0.0.10:9090",job="provision"}'
    values: '0x200'
  alert_rule_test:
  - eval_time: 125m
    alertname: ProvisionBackupTooOld
    exp_alerts: []
  - eval_time: 170m
    alertname: ProvisionBackupTooOld
    exp_alerts:
    - exp_labels:
        cluster: 'prod'
        severity: 'critical'
      exp_annotations:
        summary: 'prod has no recent etcd backup'
        description: 'There is no snapshot, or the latest one is more than twice `backup.interval` old. A restore would lose everything since then. `provision cluster backup take prod` takes one, or prints why it cannot.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionbackuptooold'
- name: an unhealthy cluster, beside those whose nodes explain it
  interval: 1m
  input_series:
  - series: 'provision_cluster_health{cluster="prod",status="Unhealthy",instance="10.0.0.10:9090",job="provision"}'
    values: '0 1x20'
  - series: 'provision_node_health{cluster="prod",status="Down",instance="10.0.0.10:9090",job="provision"}'
    values: '0x21'
  - series: 'provision_node_health{cluster="prod",status="Healthy",instance="10.0.0.10:9090",job="provision"}'
    values: '3x21'
  - series: 'provision_cluster_health{cluster="fine",status="Unhealthy",instance="10.0.0.10:9090",job="provision"}'
    values: '0x21'
  - series: 'provision_cluster_health{cluster="down",status="Unhealthy",instance="10.0.0.10:9090",job="provision"}'
    values: '1x21'
  - series: 'provision_node_health{cluster="down",status="Down",instance="10.0.0.10:9090",job="provision"}'
    values: '1x21'
  - series: 'provision_cluster_health{cluster="degraded",status="Unhealthy",instance="10.0.0.10:9090",job="provision"}'
    values: '1x21'
  - series: 'provision_node_health{cluster="degraded",status="Degraded",instance="10.0.0.10:9090",job="provision"}'
    values: '1x21'
  - series: 'provision_cluster_health{cluster="held",status="Unhealthy",instance="10.0.0.10:9090",job="provision"}'
    values: '1x21'
  - series: 'provision_node_health{cluster="held",status="Held",instance="10.0.0.10:9090",job="provision"}'
    values: '1x21'
  alert_rule_test:
  - eval_time: 5m
    alertname: ProvisionClusterUnhealthy
    exp_alerts: []
  - eval_time: 10m
    alertname: ProvisionClusterUnhealthy
    exp_alerts:
    - exp_labels:
        cluster: 'prod'
        severity: 'warning'
      exp_annotations:
        summary: 'prod is unhealthy'
        description: 'No node is down or degraded, so the fault concerns the whole cluster, such as an etcd member that belongs to no node, or an expired CA. `provision status --cluster prod` names it and its remedy.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionclusterunhealthy'
- name: an etcd that fills up, one with room, and one without a quota
  interval: 1m
  input_series:
  - series: 'provision_etcd_db_size_bytes{cluster="prod",instance="10.0.0.10:9090",job="provision"}'
    values: '700x9 850x30'
  - series: 'provision_etcd_db_quota_bytes{cluster="prod",instance="10.0.0.10:9090",job="provision"}'
    values: '1000x40'
  - series: 'provision_etcd_db_size_bytes{cluster="lab",instance="10.0.0.10:9090",job="provision"}'
    values: '790x40'
  - series: 'provision_etcd_db_quota_bytes{cluster="lab",instance="10.0.0.10:9090",job="provision"}'
    values: '1000x40'
  - series: 'provision_etcd_db_size_bytes{cluster="unlimited",instance="10.0.0.10:9090",job="provision"}'
    values: '9000x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionEtcdNearlyFull
    exp_alerts: []
  - eval_time: 30m
    alertname: ProvisionEtcdNearlyFull
    exp_alerts:
    - exp_labels:
        cluster: 'prod'
        severity: 'warning'
      exp_annotations:
        summary: 'etcd of prod has 85% of its quota'
        description: 'At its quota, etcd takes no more writes. `provision cluster defrag prod` frees the unused space. If `provision_etcd_db_in_use_bytes` is close to the quota too, raise `cluster.etcd.extraArgs.quota-backend-bytes`.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionetcdnearlyfull'
- name: the certificate of a daemon enters its last 30 days
  interval: 1m
  input_series:
  - series: 'provision_admin_certificate_expiry_timestamp_seconds{instance="10.0.0.10:9090",job="provision"}'
    values: '2592600x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionAdminCertificateExpires
    exp_alerts: []
  - eval_time: 30m
    alertname: ProvisionAdminCertificateExpires
    exp_alerts:
    - exp_labels:
        instance: '10.0.0.10:9090'
        job: 'provision'
        severity: 'warning'
      exp_annotations:
        summary: 'The certificate of the daemon on 10.0.0.10:9090 ends within 30 days, or has ended'
        description: 'Once it has expired, no command on another host reaches the daemon, and neither does Prometheus. Renew `admin.certFile`, and send the daemon SIGHUP, as `sudo systemctl reload provision` does.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisionadmincertificateexpires'
- name: a certificate that enters its last 30 days, and one with a year left
  interval: 1m
  input_series:
  - series: 'provision_certificate_expiry_timestamp_seconds{cluster="prod",certificate="talosconfig",instance="10.0.0.10:9090",job="provision"}'
    values: '2592600x40'
  - series: 'provision_certificate_expiry_timestamp_seconds{cluster="prod",certificate="etcd-ca",instance="10.0.0.10:9090",job="provision"}'
    values: '31536000x40'
  alert_rule_test:
  - eval_time: 20m
    alertname: ProvisionCertificateExpires
    exp_alerts: []
  - eval_time: 30m
    alertname: ProvisionCertificateExpires
    exp_alerts:
    - exp_labels:
        certificate: 'talosconfig'
        cluster: 'prod'
        severity: 'warning'
      exp_annotations:
        summary: 'The certificate talosconfig of prod ends within 30 days, or has ended'
        description: 'Without a valid talosconfig, the daemon cannot reach the nodes. Without a valid CA, the cluster stops working. `provision status --cluster prod` has the date and the remedy.'
        runbook_url: 'https://github.com/talos-provision/provision/blob/main/docs/reference/alerts.md#provisioncertificateexpires'
