package cli_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// operator has a cluster that talosctl has configured, a git repository, and a key of sops.
type operator struct {
	upgradeSite
	talosctl, theirs string // the program, and the folder with its files
	env              []string
	said             strings.Builder // by all commands
}

const (
	passphrase, laterSecret = "correct-horse-battery", "a-secret-of-a-later-commit"

	theirCommonPatch = `machine:
  systemDiskEncryption:
    state: {provider: luks2, keys: [{slot: 0, static: {passphrase: ` + passphrase + `}}]}
---
apiVersion: v1alpha1
kind: UserVolumeConfig
name: data
provisioning: {diskSelector: {match: system_disk}, minSize: 1GiB, maxSize: 1GiB}
`
	theirNodePatch = `machine:
  network:
    interfaces:
    - interface: bond0
      bond: {mode: 802.3ad, interfaces: [eno1, eno2]}
      addresses: [%s/16]
      routes: [{network: 0.0.0.0/0, gateway: %s}]
      vlans: [{vlanId: 100, addresses: [%s/24]}]
      %s
---
apiVersion: v1alpha1
kind: HostnameConfig
auto: "off"
hostname: %s
`
	// closedFirewall admits only a network that nobody is in to the Talos API, which validation cannot know.
	closedFirewall = `apiVersion: v1alpha1
kind: NetworkDefaultActionConfig
ingress: block
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: apid
portSelector: {ports: [50000], protocol: tcp}
ingress: [{subnet: 198.51.100.0/24}]
---
apiVersion: v1alpha1
kind: NetworkRuleConfig
name: cluster
portSelector: {ports: [2379-2380, 6443, 10250, 50001], protocol: tcp}
ingress: [{subnet: 127.0.0.0/8}]
`
)

// run runs a program in a folder. It must succeed.
func (o *operator) run(dir string, words ...string) string {
	o.t.Helper()
	command := exec.CommandContext(o.t.Context(), words[0], words[1:]...)
	command.Dir, command.Env = dir, slices.Concat(os.Environ(), o.env, []string{asProvision + "=1"})
	var out, errOut bytes.Buffer
	command.Stdout, command.Stderr = &out, &errOut
	if err := command.Run(); err != nil {
		o.t.Fatalf("%q: %v\n%s%s", words, err, &out, &errOut)
	}
	if words[0] == os.Args[0] {
		o.said.WriteString(out.String() + errOut.String())
		checkAdvice(o.t, words[1:], result{out: out.String(), err: errOut.String()})
	}
	return out.String()
}

func (o *operator) provision(args ...string) string {
	o.t.Helper()
	return o.run(folderOf(o.Fleet), slices.Concat([]string{os.Args[0], "--config", o.ConfigFile()}, args)...)
}

func (o *operator) commit(files map[string]string) {
	o.t.Helper()
	for name, text := range files {
		file := filepath.Join(folderOf(o.Fleet), name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			o.t.Fatal(err)
		}
		writeFile(o.t, file, text)
		if strings.Contains(name, ".sops.") {
			o.run(folderOf(o.Fleet), "sh", "-c", `sops --encrypt --in-place "$0"`, name)
		}
	}
	o.run(folderOf(o.Fleet), "git", "add", "nodes", "configs", ".sops.yaml")
	o.run(folderOf(o.Fleet), "git", "-c", "user.name=mei", "-c", "user.email=mei@example.com", "commit", "-m", "a change")
}

// supply lets talosctl make the configs of all machines but the spare.
func (o *operator) supply(f *fleet.Fleet) (map[string][]byte, error) {
	endpoint, first := f.Endpoint("prod"), f.Machines()[0].IP.String()
	writeFile(o.t, filepath.Join(o.theirs, "common.yaml"), theirCommonPatch)
	o.run(o.theirs, o.talosctl, "gen", "secrets", "--talos-version", before)
	o.run(o.theirs, o.talosctl, "gen", "config", "prod", "https://"+endpoint.String(), "--with-secrets", "secrets.yaml", "--talos-version", before,
		"--kubernetes-version", "1.35.0", "--install-disk", "/dev/vda", "--install-image", machineconfig.InstallerImage(before, "", false), "--config-patch", "@common.yaml")
	o.run(o.theirs, o.talosctl, "--talosconfig", "talosconfig", "config", "endpoint", first)
	configs, inVLAN := map[string][]byte{}, f.Gateway(100).Addr()
	for _, m := range f.Machines()[:3] {
		vip := map[string]string{fleet.RoleControlPlane: "vip: {ip: " + endpoint.Addr().String() + "}"}[m.Role]
		inVLAN = inVLAN.Next()
		writeFile(o.t, filepath.Join(o.theirs, "node.yaml"), fmt.Sprintf(theirNodePatch, m.IP, f.Gateway(0).Addr(), inVLAN, vip, m.Name))
		configs[m.Name] = []byte(o.run(o.theirs, o.talosctl, "machineconfig", "patch", m.Role+".yaml", "--patch", "@node.yaml"))
	}
	return configs, nil
}

func newOperator(t *testing.T) *operator {
	t.Helper()
	keys := needs.NewKeys(t)
	o := &operator{upgradeSite: upgradeSite{t: t}, talosctl: needs.Cached(t, "talosctl"), theirs: t.TempDir()}
	o.env = []string{"SOPS_AGE_KEY_FILE=" + keys.KeyFile, "PATH=" + filepath.Dir(keys.Program) + ":" + os.Getenv("PATH"), "HOME=" + o.theirs}
	o.Fleet = startFleet(t, fleet.Config{
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 3}}, TalosVersion: before, Installed: true, Kubernetes: true, Supply: o.supply,
		Adjust: func(m *fleet.Machine) {
			m.Spare = m.Name == "node-04"
			m.SetCards(fleet.Card{Name: "eno1", LACP: true, Fallback: m.Spare, Tagged: []uint16{100}}, fleet.Card{Name: "eno2", LACP: true, Fallback: m.Spare, Tagged: []uint16{100}})
		},
	})
	if err := o.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	dir := folderOf(o.Fleet)
	if err := os.RemoveAll(filepath.Join(dir, "nodes", "prod")); err != nil {
		t.Fatal(err)
	}
	edit(t, o.Fleet, "provision.yaml", "talos:\n", fastUpgrade+"  tryTimeout: 15s\n"+fmt.Sprintf(`serve:
  autoInstall: true
  autoUpgrade: true
  autoConfigure: true
  git: {url: 'file://%[1]s', branch: main, path: nodes, poll: 1s, allow: {sops: ["*"], bmc.passwordFile: [%[1]s], bmc.caFile: [%[1]s]}}
talos:
`, dir))
	put(t, o.Fleet, ".sops.yaml", "creation_rules:\n- path_regex: \\.sops\\.yaml$\n  age: "+keys.Recipient+"\n")
	o.run(dir, "git", "init", "--initial-branch", "main")
	return o
}

// storing returns how many machines run a config with a text, and would boot it.
func (o *operator) storing(text string) (count int) {
	for _, m := range o.Machines() {
		if bytes.Contains(m.ActiveConfig(), []byte(text)) && bytes.Contains(m.StoredConfig(), []byte(text)) {
			count++
		}
	}
	return count
}

// sentTo names the machines that were sent a config with a text.
func (s upgradeSite) sentTo(text string) (names []string) {
	for _, m := range s.Machines() {
		for _, sent := range m.SentConfigs() {
			if bytes.Contains(sent.Data, []byte(text)) && !slices.Contains(names, m.Name) {
				names = append(names, m.Name)
			}
		}
	}
	return names
}

// isEqual reports whether the daemon rests, and has found that some nodes equal git.
func (d *daemonProcess) isEqual(nodes int) bool {
	all, err := d.Comparisons(d.t.Context())
	return err == nil && len(all) == 1 && all[0].Nodes == nodes && len(all[0].Rollouts)+len(all[0].Unknown) == 0 && !d.upgrade().Active
}

func TestAClusterOfTalosctlIsAdoptedAndThenFollowsItsCommits(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.provision("cluster", "adopt", "--talosconfig", filepath.Join(o.theirs, "talosconfig"))
	o.provision("config", "diff", "--cluster", "prod")
	if plan := o.provision("plan", "--cluster", "prod"); !strings.Contains(plan, "0 to install") || strings.Contains(plan, "out of sync") || len(o.sentTo("")) > 0 {
		t.Fatalf("%q were sent a config; the plan is\n%s", o.sentTo(""), plan)
	}
	edit(t, o.Fleet, "nodes/prod/_defaults.yaml", "secretsBundle:", "upgrade: {singleNode: true}\nsecretsBundle:")
	o.commit(nil)
	d := launchDaemon(t, o.Fleet, o.env...)
	d.until("the first comparison", func() bool { return d.isEqual(3) })
	if all, err := d.Comparisons(t.Context()); err != nil || len(all[0].Running) != 3 || slices.ContainsFunc(all[0].Running, func(n api.RunningNode) bool {
		return n.Role == "" || !strings.HasPrefix(n.TalosVersion, "v1.") || n.KubernetesVersion == n.TalosVersion
	}) {
		t.Errorf("the comparison does not say what runs: %+v, %v", all, err)
	}

	o.commit(map[string]string{"configs/prod/all/50-hugepages.yaml": `machine: {sysctls: {vm.nr_hugepages: "512"}}`})
	d.until("the sysctl", func() bool { return o.storing("vm.nr_hugepages") == 3 && d.isEqual(3) })
	if boots := o.boots(); boots["node-01"]+boots["node-02"]+boots["node-03"] != 3 {
		t.Errorf("a sysctl has rebooted a node: %v", boots)
	}

	// A patch that only the operator's clone has is no order to remove its settings (I20).
	o.run(folderOf(o.Fleet), "git", "rm", "--cached", "configs/prod/all/50-hugepages.yaml")
	o.commit(map[string]string{"configs/prod/all/.gitignore": "/50-hugepages.yaml\n"})
	d.until("the refusal", func() bool { return d.inventory().Refused != nil })
	if found := d.inventory().Refused.Findings; found[0].Rule != inventory.RuleConfigMissing || o.storing("vm.nr_hugepages") != 3 {
		t.Errorf("%d nodes have the sysctl after %v", o.storing("vm.nr_hugepages"), found)
	}

	reboots := map[string]string{"configs/prod/all/.gitignore": "", "configs/prod/all/60-file.sops.yaml": "machine: {files: [{path: /var/key, op: create, content: " + laterSecret + "}]}\n"}
	reboots["configs/prod/all/70-firewall.yaml"] = closedFirewall
	o.commit(reboots)
	d.until("the suspension after the bad patch", func() bool {
		all, err := d.Suspensions(t.Context())
		return err == nil && len(all) == 1 && all[0].Cause == store.SuspendedByFailure && all[0].Kind == "config"
	})
	if got := o.sentTo("NetworkDefaultActionConfig"); len(got) != 1 || len(o.sentTo(laterSecret)) > 0 || len(o.running()) != 3 {
		t.Fatalf("the bad patch reached %q, the staged one %q, and %v run", got, o.sentTo(laterSecret), o.running())
	}
	o.commit(map[string]string{"configs/prod/all/70-firewall.yaml": "# not yet\n"})
	d.until("the file", func() bool { return o.storing(laterSecret) == 3 && d.isEqual(3) })
	if boots := o.boots(); boots["node-01"] != 2 || boots["node-02"] != 2 || boots["node-03"] != 2 || len(o.cordoned()) > 0 {
		t.Errorf("the nodes have booted %v times, and %q are cordoned", boots, o.cordoned())
	}

	edit(t, o.Fleet, "nodes/prod/_defaults.yaml", before, "v1.13.9")
	o.commit(nil)
	d.until("the upgrade", func() bool { return o.running()["node-01"] == "v1.13.9" && d.isEqual(3) })
	spare := o.Machines()[3]
	o.commit(map[string]string{"nodes/prod/node-04.yaml": fmt.Sprintf("install: true\nip: %s/16\ngateway: %s\nlabels: {role: worker}\nbmc: {address: '%s'}\n",
		spare.IP, o.Gateway(0).Addr(), spare.BMC().URL())})
	d.until("the new node", func() bool { return o.storing(laterSecret) == 4 && d.isEqual(4) })
	o.allRun("v1.13.9")
	o.provision("cluster", "health", "prod")
	o.provision("events")
	o.leaksNothing(d.log.String())
}

// leaksNothing looks for secrets in all output, in the history of git, and in every file of the site with its state.
func (o *operator) leaksNothing(log string) {
	o.t.Helper()
	dir := folderOf(o.Fleet)
	texts := map[string]string{"the log": log, "the output": o.said.String(), "git": o.run(dir, "git", "log", "--patch", "--text")}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			data, _ := os.ReadFile(path) // the daemon may remove an old checkout meanwhile
			texts[path] = string(data)
		}
		return nil
	})
	secrets := regexp.MustCompile(`(?m)(?:key|token|secret): (\S+)$`).FindAllStringSubmatch(textOf(o.t, filepath.Join(o.theirs, "secrets.yaml")), -1)
	if err != nil || len(secrets) < 8 {
		o.t.Fatalf("%d secrets, %v", len(secrets), err)
	}
	for _, secret := range append(secrets, []string{"", passphrase}, []string{"", laterSecret}) {
		for name, text := range texts {
			if strings.Contains(text, secret[1]) {
				o.t.Errorf("%s has the secret %.12s", name, secret[1])
			}
		}
	}
}
