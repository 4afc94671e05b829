package startcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/gendata"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/inventorycmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/layout"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

type clusterInitFlags struct {
	endpoint, kubernetes, talos, out, disk, secrets, schematic, pods, services string

	encryption *encryption

	switches layout.Switches
}

// ClusterInitCommand returns `provision cluster init`, which lays out the nodes of a new cluster.
func ClusterInitCommand(a *session.App) *cobra.Command {
	var f clusterInitFlags
	c := &cobra.Command{
		Use:   "init",
		Short: "Assign roles, addresses, disks and machine configs to a cluster's nodes",
		Long: `init asks for the control planes, an address range and a VIP, and proposes
the install disk from what the nodes reported in maintenance mode. Each question has
a flag. It writes the answers into the inventory, from which the machine configs are
generated. The secrets, a talosconfig for talosctl and a directory for your patches go
into configs/CLUSTER. Git ignores the files with keys. With --sops, or a rule in
.sops.yaml, the secrets are encrypted instead and belong in git.

It records the range, and each node's NIC and disk model, so a clone needs no state.

Run it again to change an answer, to add nodes, or after a disk was replaced. It keeps
the cluster's keys, never changes an installed node's config, and touches no machine.

With --endpoint, and no flag for roles or the network, it only writes full configs and
overwrites nothing. That form is for scripts that write the inventory themselves. A
cluster that has full configs keeps them.

Exit status: 0 done; 1 the state or the daemon is unavailable; 2 usage, configuration
or inventory error; 3 it would replace keys, edits or values of an installed node.`,
		Example: `  provision cluster init k8s-prod
  provision cluster init k8s-prod --control-planes 'node-[01-03]' --addresses 10.40.0.11-10.40.0.60 --vip 10.40.0.10
  provision cluster init k8s-prod --install-disk /dev/nvme0n1`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.NeedCluster(cmd.Context()); err != nil {
				return err
			}
			err := clusterInit(cmd.Context(), a, a.Flags.Cluster, f, cmd.Flags())
			if errors.Is(err, layout.ErrRefused) || errors.Is(err, machineconfig.ErrExists) || errors.Is(err, protection.ErrExposed) {
				return session.ExitWith(session.ExitRefused, err.Error())
			}
			return err
		},
	}
	p := c.Flags()
	addQuestionFlags(p, clusterQuestions)
	addSopsFlag(p)
	p.StringVar(&f.endpoint, "endpoint", "", "Kubernetes API URL, such as that of a load balancer; the first free address of --addresses means the first control plane (default: the VIP, or else the first control plane)")
	p.StringVar(&f.talos, "talos-version", "",
		"Talos version (default: talosVersion of the cluster's nodes, or else the version that init writes)")
	p.StringVar(&f.kubernetes, "kubernetes-version", "", "Kubernetes version (default: one that the Talos version supports)")
	p.StringVar(&f.schematic, "schematic", "", "schematic of the image to install (default: schematicID of the cluster's nodes)")
	p.StringVar(&f.pods, "pod-subnet", "", "pod subnet, which must not contain a node address (default: 10.244.0.0/16)")
	p.StringVar(&f.services, "service-subnet", "", "service subnet, which must not contain a node address (default: 10.96.0.0/12)")
	p.StringVar(&f.out, "out", "", "directory to write to (default: configs/CLUSTER beside the inventory)")
	p.StringVar(&f.secrets, "secrets", "", "use the secrets in this file or pipe instead of new ones; may be sops-encrypted")
	addSwitchFlags(c)
	_ = c.MarkFlagDirname("out") // it fails only for an unknown flag
	return c
}

func clusterInit(ctx context.Context, a *session.App, name string, f clusterInitFlags, given *pflag.FlagSet) error {
	s, err := a.Open()
	if err != nil {
		return err
	}
	if f.switches, err = switchesOf(given); err != nil {
		return err
	}
	dir := cmp.Or(f.out, filepath.Join(filepath.Dir(filepath.Clean(s.Config.Inventory)), "configs", name))
	if err := finishInterruptedWrites(ctx, s.App, s.Config.Inventory, dir); err != nil {
		return err
	}
	// Scripts that give --endpoint add to the inventory themselves, which would then have keys twice.
	laysOut := slices.ContainsFunc(clusterQuestions, func(q session.Question[clusterAnswers]) bool {
		return q.Flag != diskFlag && given.Changed(q.Flag)
	})
	if s.Tree, err = loadForClusterInit(s, name, f.endpoint == "" || laysOut); err != nil {
		return err
	}
	if err := checkOutside(s.Config.Inventory, dir); err != nil {
		return err
	}
	configs, err := layout.OpenConfigs(dir)
	if err != nil {
		return err
	}
	if f.encryption, err = clusterEncryption(ctx, s, name, configs, f.endpoint != "" && !laysOut, given); err != nil {
		return err
	}
	if f.endpoint != "" && !laysOut {
		f.disk = given.Lookup(diskFlag).Value.String()
		return initConfigs(ctx, s, name, f, configs)
	}
	answers, err := askLayout(ctx, s, name, &f, configs, given)
	if err != nil {
		return err
	}
	return initCluster(ctx, s, answers, f, configs)
}

// loadForClusterInit accepts nodes that lack a Talos version, if the command is going to write one.
func loadForClusterInit(s *session.Session, cluster string, editsInventory bool) (*inventory.Tree, error) {
	if editsInventory && session.Exists(s.Config.Inventory) {
		tree, findings, err := session.ReadInventory(s.App, s.Config)
		if err != nil {
			return nil, err
		}

		others := slices.DeleteFunc(findings, func(f inventory.Finding) bool { return f.Rule == inventory.RuleUnbootableNode })
		if layout.New(tree, cluster, nil).LacksVersion() && !others.HasErrors() {
			return tree, nil
		}
	}

	return inventorycmd.GrowingInventory(s.App, s.Config)
}

// initConfigs writes the configs, and leaves the inventory alone.
func initConfigs(ctx context.Context, s *session.Session, name string, f clusterInitFlags, configs *layout.Configs) error {
	if err := f.refuseSwitches(); err != nil {
		return err
	}
	cluster, err := f.cluster(layout.New(s.Tree, name, nil), s.Config.Upgrade.Registry, true)
	if err != nil {
		return err
	}
	files, err := generate(s, cluster)
	if err != nil {
		return err
	}
	set := new(fileset.Set)
	if err := configs.StageNew(set, cluster, files); errors.Is(err, machineconfig.ErrExists) {
		return fmt.Errorf("%w; to change this cluster and keep its keys, omit --endpoint or add --control-planes", err)
	} else if err != nil {
		return err
	}
	result := newInitResult(s.Config.Inventory, configs, cluster, files.Names())
	if result.RecoveryCopy, err = configs.KeepWholeCopies(set, s.Config.Inventory); err != nil {
		return session.WithWriteStatus(err)
	}
	if err := set.Write(ctx, configs.Dir); err != nil {
		return err
	}
	if s.AsJSON {
		return s.PrintJSON(result)
	}
	result.printFiles(s.Out)
	result.printInstructions(s.Out)
	return nil
}

// askLayout has the questions answered, and sets the endpoint that follows from the answers.
func askLayout(ctx context.Context, s *session.Session, name string, f *clusterInitFlags, configs *layout.Configs, given *pflag.FlagSet) (*clusterAnswers, error) {
	for _, q := range clusterQuestions {
		// It usually is a variable that a script has not set, and would remove a value or choose another disk.
		if flag := given.Lookup(q.Flag); flag.Changed && strings.TrimSpace(flag.Value.String()) == "" {
			return nil, session.UsageError("--%s is empty: pass a value, or omit the flag", q.Flag)
		}
	}
	if _, err := s.Tree.Select(inventory.Selection{Cluster: name}); err != nil {
		return nil, fmt.Errorf("%w; `provision inventory discover` writes the files of new nodes", err)
	}
	records, err := s.ReadNodeRecords(ctx, name)
	if err != nil {
		return nil, err
	}
	site, err := s.LayoutSite(ctx, name)
	if err != nil {
		return nil, err
	}
	l := layout.New(s.Tree, name, records)
	inputs := layout.OpenInputs(configs, l, s.Config.Inventory)
	site.Used = append(site.Used, inventory.EndpointUse(name, cmp.Or(f.endpoint, configs.From.Endpoint)))
	c := &clusterAnswers{
		Layout: l, inputs: inputs, site: site,
		hasEndpoint: cmp.Or(f.endpoint, configs.From.Endpoint) != "", hasDisk: configs.From.InstallDisk != "", replacesDisks: given.Changed(diskFlag), asked: s.Terminal,
	}
	if c.LacksVersion() {
		c.SetImage(gendata.VersionTag, "")
	}
	c.SetImage(f.talos, f.schematic)
	if was := configs.From.Endpoint; was != c.Endpoint() || c.Runs() { // a person chose it, or nodes depend on it
		f.endpoint = cmp.Or(f.endpoint, was)
	}
	if err := askQuestions(ctx, s.App, withSopsQuestion(s.App, f.encryption, clusterQuestions), c, given); err != nil {
		return nil, err
	}
	configs.Encrypt = f.encryption.bundleEncrypter(ctx)
	err = c.finish()
	c.Record(machineconfig.Source{Inventory: s.Config.Inventory})
	f.endpoint = cmp.Or(f.endpoint, c.Endpoint())
	return c, err
}

// initCluster writes the cluster's files, and then the inventory that names them. Everything that can be
// checked without the files is checked first.
func initCluster(ctx context.Context, s *session.Session, c *clusterAnswers, f clusterInitFlags, configs *layout.Configs) error {
	cluster, err := f.cluster(c.Layout, s.Config.Upgrade.Registry, c.inputs == nil)
	if err != nil {
		return err
	}
	for _, n := range c.Nodes {
		cluster.KubernetesVersion = cmp.Or(cluster.KubernetesVersion, n.KubernetesVersion)
	}
	var result initResult
	if c.inputs != nil {
		c.inputs.Switches = f.switches
		result, err = writeInputs(ctx, s, c, cluster, f.kubernetes != "")
	} else if err = f.refuseSwitches(); err == nil {
		result, err = writeWholeConfigs(ctx, s, c, cluster, configs)
	}
	if err != nil {
		return err
	}
	if result.talosconfigFails, err = reviewConfigs(s, c); err == nil && f.secrets != "" {
		err = warnOfSharedSecrets(s)
	}
	if err != nil {
		return err
	}
	if s.AsJSON {
		return s.PrintJSON(result)
	}
	result.printFiles(s.Out)
	return result.printLayout(s.Out, c, s.Flags)
}

// reviewConfigs prints what the next run would find in the written configs, such as a missing route.
// Nodes without a disk are told of separately.
func reviewConfigs(s *session.Session, c *clusterAnswers) (talosconfigFails bool, _ error) {
	tree, _, err := session.ReadInventory(s.App, s.Config)
	if err != nil {
		return false, err
	}
	session.SyncRecoveryCopies(s.App, s.Config.Inventory, tree.Nodes) // the cluster's other files now have a bundle to be kept with
	open := layout.Names(c.withoutDisk())
	members := slices.DeleteFunc(tree.Nodes, func(n inventory.Node) bool { return n.Cluster != c.Name })
	installs := slices.DeleteFunc(slices.Clone(members), func(n inventory.Node) bool { return !n.Install || slices.Contains(open, n.Name) })
	findings, err := session.CheckMachineConfigs(s.App, s.Config, installs)
	if len(installs) == 0 && len(members) > 0 { // the talosconfig of a running cluster can expire too
		findings, err = session.CheckMachineConfigs(s.App, s.Config, members[:1])
		findings = slices.DeleteFunc(findings, func(f inventory.Finding) bool { return f.Rule != inventory.RuleConfigClient })
	}
	s.PrintFindings(findings)
	return slices.ContainsFunc(findings, func(f inventory.Finding) bool { return f.Rule == inventory.RuleConfigClient }), err
}

// warnOfSharedSecrets is for --secrets, which may name the bundle of another cluster.
func warnOfSharedSecrets(s *session.Session) error {
	tree, _, err := session.ReadInventory(s.App, s.Config)
	if err != nil {
		return err
	}
	findings, err := session.CheckMachineConfigs(s.App, s.Config, slices.DeleteFunc(tree.Nodes, func(n inventory.Node) bool { return n.MachineType() == "worker" }))
	s.PrintFindings(slices.DeleteFunc(findings, func(f inventory.Finding) bool { return f.Rule != inventory.RuleConfigShared }))
	return err
}

func generate(s *session.Session, cluster machineconfig.Cluster) (files machineconfig.Files, err error) {
	s.Meanwhile(func() string { return "generating the keys and configs of " + cluster.Name }, func() { files, err = cluster.Generate() })
	return files, err
}

// cluster returns the cluster that the flags and its nodes describe. Only whole configs name an image, which all nodes
// of a role then share. A generated config has that of its node.
func (f clusterInitFlags) cluster(l *layout.Layout, registry string, writesWholeConfigs bool) (machineconfig.Cluster, error) {
	nodes, sameImage, sameVersion := l.Nodes, l.Nodes, l.Nodes
	if !writesWholeConfigs {
		sameImage = nil
	}
	if generated := l.Where((*layout.Node).GeneratesConfig); len(generated) > 0 && !writesWholeConfigs { // it has its version contract
		sameVersion = generated[:1]
	}
	c := machineconfig.Cluster{
		Name: l.Name, Endpoint: f.endpoint, TalosVersion: f.talos, KubernetesVersion: f.kubernetes, Registry: registry,
		InstallDisk: f.disk, Schematic: f.schematic, Secrets: f.secrets, PodSubnet: f.pods, ServiceSubnet: f.services,
	}
	var err error
	if c.TalosVersion == "" {
		if c.TalosVersion, err = commonValue(sameVersion, "talosVersion", "--talos-version", func(n inventory.Node) string { return n.TalosVersion }); err != nil {
			return c, err
		}
		if c.TalosVersion == "" {
			return c, session.UsageError("set the Talos version: --talos-version v1.14.1, or talosVersion in the inventory")
		}
	}
	if c.Schematic == "" {
		if c.Schematic, err = commonValue(sameImage, "schematicID", "--schematic, and the image of other nodes in a patch", func(n inventory.Node) string { return n.SchematicID }); err != nil {
			return c, err
		}
	}
	if c.SecureBoot, err = commonValue(sameImage, "secureBoot", "the image of other nodes in a patch", func(n inventory.Node) bool { return n.SecureBoot }); err != nil {
		return c, err
	}
	for _, n := range nodes {
		if n.IP == "" {
			continue
		}
		c.Nodes = append(c.Nodes, n.IP)
		if n.IsControlPlane() {
			c.Endpoints = append(c.Endpoints, n.IP)
		}
	}
	return c, nil
}

// commonValue returns the value that all nodes have, or an error if they have different ones.
func commonValue[T comparable](nodes []*layout.Node, field, hint string, of func(inventory.Node) T) (value T, err error) {
	for i, n := range nodes {
		switch v := of(n.Node); {
		case i == 0:
			value = v
		case v != value:
			return value, session.UsageError("%s has a different %s than %s: specify %s", n.ID(), field, nodes[0].ID(), hint)
		}
	}
	return value, nil
}

// checkOutside returns an error if the inventory would read files in the folder as nodes.
func checkOutside(inventoryDir, dir string) error {
	inside, err := layout.RelativePath(inventoryDir, dir)
	if err != nil || !filepath.IsLocal(inside) {
		return err
	}
	for part := range strings.SplitSeq(inside, string(filepath.Separator)) {
		if strings.HasPrefix(part, "_") || strings.HasPrefix(part, ".") && part != "." {
			return nil
		}
	}
	return session.UsageError("--out %s is inside the inventory, which would read the configs as nodes: write to another directory, or to one whose name starts with _", dir)
}

func addQuestionFlags[T any](flags *pflag.FlagSet, questions []session.Question[T]) {
	for _, q := range questions {
		flags.String(q.Flag, "", q.Help)
	}
}
