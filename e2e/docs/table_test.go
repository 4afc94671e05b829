package docs

// withFunction runs a command after the shell function that api.md defines.
const withFunction = `. ./api.sh && ${0}`

// rules are the proofs of all commands. Questions are answered with "yes".
var rules = []rule{
	// The reference is generated from the program, with examples for each command. The program must
	// understand them. Other pages execute them.
	{page: "docs/reference/cli/*", match: re(`.*`), way: elsewhere, by: "TestEveryCommandOfTheDocumentationParses"},

	{page: "docs/nodes.md#move-a-node-to-another-cluster", match: re(`.*`), way: elsewhere, by: "TestAWorkerWhoseFileHasMovedLeavesItsOldClusterAndJoinsTheNewOne"},
	{page: "docs/reference/bmc-behaviour.md#roll-out-firmware", match: re(`.*`), way: elsewhere, by: "TestAHookAndARebootRollOutFirmware"},
	{page: "docs/storage.md", match: re(`.*`), way: elsewhere, by: "TestI27DegradedDataNeedsConsentAndIsStillAwaited"},
	{page: "docs/nodes.md", match: re(`.*`), way: elsewhere, by: "TestEveryProcedureForNodesEndsHealthyAndKeepsTheDataDisks"},
	{page: "docs/operations.md#move-to-another-host", match: re(`.*`), way: elsewhere, by: "TestEveryProcedureForNodesEndsHealthyAndKeepsTheDataDisks"},
	{page: "docs/managed-from-git.md", match: re(`.*`), way: elsewhere, by: "TestTheManualLeadsFromAnEmptyFolderToAClusterManagedFromGit"},
	{page: "README.md", match: re(`provision (plan|config diff)`), way: elsewhere, by: "TestTheReadmeShowsRealFilesAndOutput"},
	{page: "README.md", match: re(`(sudo )?provision .*`), way: elsewhere, by: "TestTheReadmeTakesARackToReady"},

	{page: "docs/inventory.md#add-a-second-cluster", match: re(`provision inventory show .*`), way: executed,
		says: `talosVersion +k8s-staging/_defaults.yaml`},

	{page: "docs/virtual-machines.md", match: re(`.*`), way: excused, by: "need libvirt and sushy-tools"},

	// Replaced programs stand for those that would change the host during the installation.
	{match: re(`sha256sum --check .*|tar -xzf provision_VERSION_linux_amd64\.tar\.gz`), way: excused, by: "a downloaded release"},
	{match: re(`make (deb|image)`), way: executed},
	{match: re(`sudo install (-D )?-m 644 (\S+) (\S+)`), way: executed, as: `test -s ${2} && ${0}`},
	{match: re(`sudo (install|setcap|systemd-sysusers|systemctl|sudoedit|apt-get)\b.*|sudoedit .*`), way: executed},
	{match: re(`docker .*`), way: excused, by: "lines of `talosctl`, `kubectl`, `docker`, `ssh` and `git clone`"},
	{match: re(`cd deploy/compose`), way: executed},
	{match: re(`mkdir config|cp (-r )?\.\./\.\./docs/\S+ config/|cp secrets\.env\.example .*`), way: executed, as: `cd deploy/compose && ${0}`},
	{match: re(`sudo provision version`), way: executed},
	{match: re(`sudo provision state backup before\.backup --config \S+`), way: executed},

	// The real install runs, but this host has no user provision.
	{page: "docs/operations.md", match: re(`age-keygen \| sudo install (.*) -o provision (\S+) (\S+)`), way: executed,
		as: `age-keygen | /usr/bin/install ${1} ${2} ${3} && age-keygen -y ${3}`, says: `Public key: age1`},
	{page: "docs/operations.md", match: re(`sudo (cp|chown|chmod|systemctl) .*|cd /etc/provision|sudo provision status`), way: elsewhere, by: "TestTheManualLeadsFromTheFolderOfInitToTheService"},

	// Targets of the Makefile: make itself proves that they exist, and tests prove what they do.
	{page: "docs/reference/machine-configs.md", match: re(`provision config .*`), way: elsewhere, by: "TestAChangedPatchIsSeenEverywhereAndThenApplied"},
	{match: re(`make build`), way: executed},
	{match: re(`(make|provision) demo`), way: elsewhere, by: "TestTheDemoProvisionsTwelveNodes"},
	{match: re(`(make demo-|provision demo )ready`), way: elsewhere, by: "TestTheDemoOfClustersEndsWithSixReadyNodes"},
	{match: re(`(make demo-|provision demo )upgrade`), way: elsewhere, by: "TestTheDemoOfUpgradesTakesAClusterTwoMinorVersionsUp"},
	{match: re(`(make demo-|provision demo )dashboard`), way: elsewhere, by: "TestTheDemoOfTheDashboardRunsUntilItIsInterrupted"},
	{match: re(`go install \./cmd/\.\.\.`), way: elsewhere, by: "TestTheDemoProvisionsTwelveNodes"},
	{match: re(`provision dashboard( --read-only)?`), way: elsewhere, by: "TestTheDashboardIsOpenedByALink"},
	{match: re(`(?:E2E=required )?go test (?:-count=1 -v )?-run (Test\w+)(?:\[A-Z\])? .*`), way: elsewhere, by: "$1"},
	{page: "docs/contributing/testing.md", match: re(`WORLD_SEEDS=.* -run (Test\w+) .*`), way: elsewhere, by: "$1"},
	{page: "docs/contributing/recipes.md", match: re(`\w+=\w+ go test .*-run (Test\w+) .*`), way: elsewhere, by: "$1"},
	{page: "docs/contributing/recipes.md", match: re(`go test \./bmc/redfishtest \./bmc`), way: elsewhere, by: "TestSerialsOfOtherProfiles"},
	{page: "docs/contributing/recipes.md", match: re(`go test \./e2e/internal/contract`), way: elsewhere, by: "TestTheEmulatorKeepsTheContractOfTalos"},
	{match: re(`make (check|test)`), way: elsewhere, by: "TestEveryCommandOfTheDocumentationWorks"},
	{match: re(`(sudo )?make bench-(boot|fleet|cluster)`), way: excused, by: "`make bench-boot`, `make bench-fleet` and `make bench-cluster`"},

	// The host.
	{match: re(`export BMC_PASSWORD=(…|\.\.\.)`), way: executed, after: `test -n "$BMC_PASSWORD"`},

	{page: "docs/without-a-bmc.md", match: re(`provision (bmc power status|install) --cluster k8s-prod`), way: elsewhere, by: "TestARackBehindAPDUGoesFromOffToReady"},

	// The commands of bmc.md are executed line by line in the tests of their package.
	{match: re(`provision bmc power status --cluster k8s-prod`), way: executed},
	{page: "docs/bmc.md", match: re(`provision (bmc|console) .*`), way: elsewhere, by: "TestTheCommandsOfTheBMCPageRun"},

	// Tasks on a running cluster. These fleets have no Kubernetes API, hence --no-drain.
	{page: "docs/secrets.md", match: re(`provision init --sops`), way: executed,
		after: `grep -qF 'ENC[' bmc-password.sops.yaml && grep -qF 'ENC[' configs/k8s-prod/secrets.sops.yaml && ls .sops.yaml ~/.config/sops/age/keys.txt &&
[ ! -e bmc-password ] && [ ! -e configs/k8s-prod/secrets.yaml ] && provision config diff --cluster k8s-prod`},
	{page: "docs/secrets.md", match: re(`mv (\S+registry\.yaml) \S+`), way: executed,
		before: `echo '{apiVersion: v1alpha1, kind: RegistryAuthConfig, name: r.example.net, username: a, password: b}' >configs/k8s-prod/all/registry.yaml &&
provision inventory validate && grep -q registry.yaml configs/k8s-prod/all/.gitignore`},
	{page: "docs/secrets.md", match: re(`sops encrypt -i \S+`), way: executed,
		after: `provision config render node-01 | grep -q r.example.net && ! grep sops configs/k8s-prod/all/.gitignore &&
rm configs/k8s-prod/all/registry.sops.yaml configs/k8s-prod/all/.gitignore`},
	{page: "docs/secrets.md", match: re(`sops updatekeys --yes (\S+)`), way: executed,
		before: `[ -e colleague.txt ] || { age-keygen -o colleague.txt && sed -i "s/age: .*/&,$(age-keygen -y colleague.txt)/" .sops.yaml; }`,
		as:     `opens() { HOME=/nonexistent SOPS_AGE_KEY_FILE=colleague.txt sops decrypt ${1} >/dev/null; }; ! opens && ${0} && opens`,
		after:  `provision config diff --cluster k8s-prod`},
	{page: "docs/upgrades.md#add-a-system-extension", match: re(`provision upgrade --cluster k8s-prod`), way: executed,
		as: `${0} --no-drain --running-kubernetes v1.34.0`, says: `4 upgraded, 0 failed`},
	{page: "docs/configs.md", match: re(`provision config diff --cluster k8s-prod`), way: executed, status: 1},
	{page: "docs/configs.md", match: re(`provision config apply --cluster k8s-prod`), way: executed, as: `${0} --no-drain`,
		before: `provision config diff --cluster k8s-prod >diff; cat diff; grep -q room-a diff && grep -q 'taints.*effect: now' diff && ! grep 'effect: reboot' diff`,
		after:  `provision config diff --cluster k8s-prod`},
	{page: "docs/migration.md#migrate-to-talos-114-documents", match: re(`provision config migrate .*`), way: executed, says: `(?s)00-contract-v1.14.yaml.*kind: KubeletConfig`},
	{page: "docs/migration.md#migrate-to-talos-114-documents", match: re(`provision config apply .*`), way: executed, as: `${0} --no-drain`,
		before: `! provision config diff --cluster k8s-prod >diff; cat diff; ! grep 'effect: reboot' diff`, after: `provision config diff --cluster k8s-prod`},
	{page: "docs/secrets.md#use-talosctl", match: re(`talosctl config merge \S+`), way: executed, after: `n=` + firstAddress + ` && talosctl -e $n -n $n version`},
	{page: "docs/secrets.md#use-talosctl", match: re(`talosctl config info`), way: executed, says: `(?s)k8s-prod.*os:admin.*1 year`},
	{page: "docs/secrets.md#use-talosctl", match: re(`rm -f configs/k8s-prod/talosconfig`), way: executed, before: `grep crt: configs/k8s-prod/talosconfig >old-certificate`},
	{page: "docs/secrets.md#use-talosctl", match: re(`provision cluster init k8s-prod`), way: executed, after: `grep crt: configs/k8s-prod/talosconfig | grep -qvFf old-certificate`},

	{page: "docs/secrets.md#rotate-secrets-after-a-leak", match: re(`provision cluster rotate k8s-prod --dry-run`), way: executed, as: `${0} --single-node`, says: `(?s)etcd-ca +keep.*leaked kubeconfig`,
		before: `cp configs/k8s-prod/secrets.yaml old-secrets && cp configs/k8s-prod/talosconfig old-talosconfig`, after: `cmp configs/k8s-prod/secrets.yaml old-secrets`},
	{page: "docs/secrets.md#rotate-secrets-after-a-leak", match: re(`provision cluster rotate k8s-prod`), way: executed, as: `${0} --single-node`,
		after: `provision config diff --cluster k8s-prod && grep -q encryptionKey configs/k8s-prod/secrets.yaml && rm configs/k8s-prod/talosconfig && provision cluster init k8s-prod </dev/null &&
n=` + firstAddress + ` && talosctl --talosconfig configs/k8s-prod/talosconfig -e $n -n $n version && ! talosctl --talosconfig old-talosconfig -e $n -n $n version`},
	{page: "docs/secrets.md#rotate-secrets-after-a-leak", match: re(`provision cluster rotate k8s-prod --drop-retired-keys`), way: executed, as: `${0} --no-snapshot`,
		after: `provision config diff --cluster k8s-prod && ! grep -q encryptionKey configs/k8s-prod/secrets.yaml`},
	// With the old bundle, the rotation looks like one by another tool.
	{page: "docs/secrets.md#rotate-secrets-after-a-leak", match: re(`provision cluster rotate k8s-prod --from-cluster --talosconfig talosconfig`), way: executed,
		before: `cp configs/k8s-prod/talosconfig . && cp old-secrets configs/k8s-prod/secrets.yaml && ! provision config diff --cluster k8s-prod`, after: `provision config diff --cluster k8s-prod`},

	// Installing.
	{match: re(`(sudo (?:-E )?)?provision install --cluster k8s-prod --yes -o json`), way: executed, says: `"state":"Maintenance"`},
	{page: "docs/reference/backups.md", match: re(`provision install .* --until installed`), way: elsewhere, by: "TestWipedControlPlanesAreInstalledWithoutAnEtcdAndThenRestored"},
	{page: "docs/reference/backups.md", match: re(`provision install .* --reinstall node-03`), way: elsewhere, by: "TestI14ARestoreNeverLeavesAControlPlaneThatCouldFormASecondCluster"},
	{match: re(`(sudo (?:-E )?)?provision install --cluster \S+( --until \w+| --max-failures 3| --yes)?`), way: executed, says: `4 done, 0 failed`},
	{match: re(`sudo (?:-E )?provision install --cluster k8s-prod --node node-0\d( --until configured| --reinstall node-03)?`), way: executed, says: `1 done, 0 failed`},
	{match: re(`provision plan --cluster k8s-prod --node node-01 --reinstall node-01 --accept-data-loss`), way: executed, says: `will be wiped`},
	{page: "docs/reference/node-lifecycle.md#wipe-data-disks", match: re(`provision wipe .*`), way: executed, says: `data disks wiped`},
	{page: "docs/reference/node-lifecycle.md#wipe-data-disks", match: re(`provision history .*`), way: executed, says: `(?s)/dev/vdb .* zeroes +yes.*/dev/vdc .* fast +yes`},
	{page: "docs/reference/node-lifecycle.md#wipe-data-disks", match: re(`provision remove .*`), way: executed, says: `(?s)wiped .*/dev/vdd.*has left`},
	{match: re(`provision (plan|status) --cluster \S+`), way: executed, says: `node-01`},
	// The doctor reports errors, because loopback is not a network for real machines.
	{match: re(`(sudo (?:-E )?)?provision doctor( --cluster k8s-prod)?`), way: executed, as: `${0}; [ $$? -le 1 ]`, says: `(?s)ports.*TFTP`},

	{match: re(`provision events( --cluster k8s-prod -o json)?`), way: executed},
	{match: re(`provision hold node-0\d --cluster k8s-prod --reason '.*'`), way: executed},
	{match: re(`provision remove node-03 --cluster k8s-prod( --dry-run)?`), way: elsewhere, by: "TestI13NodesLeaveTheirClusterByOneCommand"},
	{match: re(`sudo provision (remove|install) node-03 --cluster k8s-prod( --to-maintenance --accept-dhcp)?`), way: elsewhere, by: "TestANodeIsResetToMaintenanceAndInstalledAgainWithItsVolumes"},
	{page: "docs/reference/node-lifecycle.md", match: re(`provision release node-03 .*`), way: elsewhere, by: "TestANodeIsResetToMaintenanceAndInstalledAgainWithItsVolumes"},
	{match: re(`provision release node-0\d --cluster k8s-prod`), way: executed},
	{match: re(`provision console node-0\d --cluster k8s-prod`), way: executed, says: `ssh -p 22 provisioner@`},

	// These programs of others act on real clusters.
	{match: re(`(talosctl|kubectl|ssh) .*|git clone .*`), way: excused, by: "lines of `talosctl`, `kubectl`, `docker`, `ssh` and `git clone`"},
	{page: "docs/reference/monitoring.md", match: re(`promtool test rules \S+`), way: elsewhere, by: "TestTheAlertRulesDoAsTheirTestsSay"},
	{page: "docs/reference/monitoring.md", match: re(`(curl --unix-socket .*|go tool) pprof.*|curl --unix-socket .*/debug/pprof/.*`), way: elsewhere, by: "TestProfilesAreForTheAdmin"},
	{match: re(`openssl rand -hex 32 > /etc/provision/read\.token`), way: executed, before: `mkdir -p etc`, after: `grep -Eq '^[0-9a-f]{64}$' etc/read.token`},
	{match: re(`echo "whsec_\$\(openssl rand -base64 32\)" > /etc/provision/webhook\.secret`), way: executed, before: `mkdir -p etc`, after: `grep -q '^whsec_.' etc/webhook.secret`},
	{match: re(`cd provision`), way: executed, before: "mkdir -p provision"},

	// The quickstart has its own fleet in its own network.
	{page: "docs/quickstart.md", match: re(`fleetsim --dir \.demo --cluster k8s-prod --nodes 4`), way: executed, as: `mkdir -p .demo; ${0} -network {{second}} & echo $$! > fleetsim.pid
for i in $$(seq 300); do [ -e .demo/ready ] && break; sleep 0.1; done; [ -e .demo/ready ]`},
	{page: "docs/quickstart.md", match: re(`provision --config \.demo/provision\.yaml (inventory validate|plan --cluster k8s-prod)`), way: executed},
	{page: "docs/quickstart.md", match: re(`provision --config \.demo/provision\.yaml install --cluster k8s-prod`), way: executed, says: `4 done, 0 failed`},

	// The inventory.
	{page: "docs/reference/pipelines.md", match: re(`provision inventory validate -o (gitlab|github)`), way: executed},
	{page: "docs/reference/pipelines.md", match: re(`provision plan --cluster k8s-prod --state \.no-state -o markdown`), way: executed, says: `### .k8s-prod.: `},
	{match: re(`provision plan --cluster k8s-prod --commit .*`), way: elsewhere, by: "TestTheGitOpsExamplesPlanARepositoryWithIgnoredSecrets"},
	{page: "docs/gitops.md", match: re(`provision (hold|suspend|status).*`), way: elsewhere, by: "TestColleaguesSeeEachOthersHoldsAndSuspensions"},
	{page: "docs/reference/pipelines.md", match: re(`provision reload --commit "\$CI_COMMIT_SHA" --timeout 5m`), way: elsewhere, by: "TestReloadSaysWhichInventoryIsUsed"},
	{match: re(`provision inventory validate`), way: executed, says: `nodes: 4, errors: 0`},
	{match: re(`provision inventory list`), way: executed, example: true, says: `k8s-prod +node-04`},
	{match: re(`provision inventory list --exclude node-9`), way: executed, example: true, status: 2, says: `no node is called node-9: did you mean node-0`},
	{match: re(`provision inventory show --node \S+`), way: executed, example: true, says: `bmc\.address`},
	{match: re(`provision init --schemas`), way: executed, after: `grep -q talosVersion inventory.schema.json && grep -q autoUpgrade provision.schema.json`},

	// Clusters.
	{match: re(`provision cluster init k8s-prod`), way: elsewhere, by: "TestClusterInitProposesEveryAnswer"},
	{page: "docs/migration.md", match: re(`provision (cluster adopt|cluster health|config diff --cluster) k8s-prod.*`), way: elsewhere, by: "TestARunningClusterIsAdoptedWithItsBMCsAndNotTouched"},
	{match: re(`provision cluster kubeconfig k8s-prod --merge`), way: executed, as: `KUBECONFIG= ${0}`, after: `grep -q k8s-prod ~/.kube/config`},
	{match: re(`provision cluster kubeconfig k8s-prod`), way: executed},
	{match: re(`provision cluster kubeconfig k8s-prod --force`), way: executed},
	{page: "docs/health.md", match: re(`provision cluster defrag k8s-prod`), way: elsewhere, by: "TestDefragFreesEachMemberAndEndsNoSpace"},
	{match: re(`provision cluster health k8s-prod`), way: executed, says: `is healthy`},

	{match: re(`provision cluster bootstrap k8s-prod( --dry-run| --step cni)?`), way: elsewhere, by: "TestBootstrapStepsTakeAClusterWithoutACNIToReady"},

	// Backups of etcd.
	{match: re(`age-keygen -o ~/backup-key\.txt`), way: executed, after: `echo "backup: {recipients: [$(age-keygen -y ~/backup-key.txt)]}" >>provision.yaml`},
	{match: re(`provision cluster backup key k8s-prod \| age .*`), way: executed, after: `test -s ~/etcd.snapshot`},
	{page: "docs/backups.md", match: re(`provision cluster backup (take|list|verify) k8s-prod.*`), way: executed, says: `etcd-\S+\.snapshot\.age`},
	{match: re(`provision cluster restore k8s-prod( --dry-run)?`), way: elsewhere, by: "TestI31WithoutAnySettingALostEtcdIsRestoredByThePrintedStep"},

	// Boot files.
	{match: re(`provision assets (list|pull|verify|prune)( --cluster k8s-prod| --dry-run| --unused-for \w+| --all)*( --urls > urls\.txt)?`), way: executed},
	{match: re(`mkdir carry && cd carry && wget .*`), way: executed},
	{match: re(`provision assets import carry/?`), way: executed, says: `skipped: 0, failed: 0`},

	// Writing the inventory.
	{match: re(`provision inventory import racks.csv --cluster k8s-prod( --write)?`), way: executed, says: `1 node file `,
		before: `printf 'Hostname,Service Tag\nsilo-77,S77\n' >racks.csv`, after: `find . -name silo-77.yaml -delete`},
	{match: re(`provision inventory discover --bmc 10\.99\.0\.\S+ (.*)`), way: executed, as: `provision inventory discover --bmc {{bmcs}} --port 8443 ${1}`, says: `node-01`},

	// The user's own dnsmasq.
	{match: re(`provision inventory render --format (dnsmasq > dnsmasq\.conf|ipxe --cluster \S+ > boot\.ipxe)`), way: executed},
	{match: re(`dnsmasq --test --conf-file=dnsmasq\.conf`), way: executed, says: `syntax check OK`},
	{match: re(`grep -o ' ip=\.\* \|\|' boot\.ipxe`), way: executed, says: ` ip=`},
	{match: re(`mkdir -p /srv/tftp`), way: executed},
	{match: re(`cp ipxe/.* /srv/tftp/|chmod a\+r /srv/tftp/\*`), way: executed},
	{match: re(`dnsmasq --conf-file=dnsmasq\.conf --keep-in-foreground --log-facility=-`), way: elsewhere, by: "TestRenderedFilesBootNodesByDNSMasq"},

	// The admin API. Each line has a shell of its own, so the function is kept in a file. The socket gets a short path.
	{page: "docs/reference/api.md", match: re(`(api\(\) .*)/var/lib/provision(.*)`), way: executed, as: `${1}state${2}; declare -f api >api.sh`},
	{page: "docs/reference/api.md", match: re(`api 'conditions.*`), way: executed, as: withFunction, says: `"cluster":"k8s-prod"`},
	{page: "docs/reference/api.md", match: re(`api runs --json '.*`), way: executed, as: withFunction, status: 22},
	{page: "docs/reference/api.md", match: re(`jq \.plan .*`), way: executed, says: `node-04`},
	{page: "docs/reference/api.md", match: re(`api 'jobs.*`), way: executed, as: withFunction, says: `"outcome":"running"`},
	{page: "docs/reference/api.md", match: re(`api "events\?follow.*`), way: executed, as: withFunction + ` | grep -m1 node-01`, says: `"seq":`},
	{page: "docs/reference/api.md", match: re(`api \S+/resumption`), way: executed, as: withFunction, says: `"open":.*"install":\{`},
	{page: "docs/reference/api.md", match: re(`api \S+/abandon .*`), way: executed, as: withFunction, after: `. ./api.sh && api clusters/k8s-prod/resumption | jq -e '.open == null'`},
	{page: "docs/reference/api.md", match: re(`api \S+/resume .*`), way: executed, as: withFunction, says: `"cluster":"k8s-prod"`},
	{page: "docs/reference/api.md", match: re(`api .*`), way: executed, as: withFunction},

	// The state.
	{match: re(`provision state check`), way: executed},
	{match: re(`provision state backup provision\.backup`), way: executed, before: `rm -f provision.backup`},
	{match: re(`provision state restore provision\.backup --state etcd://\S+`), way: elsewhere, by: "TestABackupIsRestoredFromEitherIntoEither"},

	// Upgrades.
	{match: re(`sudo provision upgrade .* --method pxe`), way: elsewhere, by: "TestANodeThatCannotBootItsUpgradeComesBackByThePrintedCommand"},
	{match: re(`provision upgrade --cluster k8s-prod --kubernetes inventory( --dry-run)?`), way: elsewhere, by: "TestI8KubernetesIsUpgradedComponentByComponentAlsoWhenKilled"},
	{match: re(`provision upgrade --cluster k8s-prod --to v1\.14\.1 --dry-run`), way: executed,
		as: `${0} --no-drain --running-kubernetes v1.34.0`, status: 3, says: `\(path\)`},
	{match: re(`provision upgrade --cluster k8s-prod --to v1\.14\.1`), way: elsewhere, by: "TestTheDemoOfUpgradesTakesAClusterTwoMinorVersionsUp"},
	{match: re(`provision upgrade --cluster k8s-prod --stops --dry-run`), way: executed, as: `${0} --no-drain --running-kubernetes v1.34.0`},
	{match: re(`provision upgrade --cluster k8s-prod --stops --canary node-04`), way: executed, as: `${0} --no-drain --running-kubernetes v1.34.0`, says: `4 upgraded, 0 failed`},
	{match: re(`provision resume --cluster k8s-prod`), way: elsewhere, by: "TestI24TheNextCommandClearsEveryBlocker"},
	{match: re(`provision upgrade --cluster k8s-prod --to v1\.14\.1 --stops --no-drain --running-kubernetes v1\.34\.0`), way: executed, says: `4 upgraded, 0 failed`},
}
