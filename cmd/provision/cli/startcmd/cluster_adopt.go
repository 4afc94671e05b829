package startcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/inventorycmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/setup/adopt"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/status/health"
	"github.com/talos-provision/provision/provisioner/talos"
)

type adoptFlags struct {
	talosconfig, out string
	members, skip    []string
	given            adopt.Options
	dryRun           bool
	bmc              inventorycmd.DiscoverFlags
}

// ClusterAdoptCommand returns `provision cluster adopt`, which writes the inventory of a running cluster.
func ClusterAdoptCommand(a *session.App) *cobra.Command {
	var f adoptFlags
	c := &cobra.Command{
		Use:   "adopt --talosconfig FILE",
		Short: "Import the inventory, secrets and patches of a running cluster",
		Long: `adopt reads every member of a running cluster without changing it. It writes a node
file for each, and writes the secrets and the differences from the Talos defaults (as
patches) to configs/CLUSTER. It first verifies that these files reproduce each node's
running config. CLUSTER defaults to the name in the machine configs.

Files with secrets are encrypted where a .sops.yaml has a rule for them. Otherwise git
ignores them. With --secrets and --patches, your own files stay in use, and only the
remainder is written. The nodes get install: false. With --bmc, each node also gets the
BMC of its machine.
See ` + wording.ManualURL("migration.md") + `

Exit status: 0 done; 1 no control plane can be read, or a file cannot be written;
2 usage, configuration or inventory error; 3 a member cannot be read or described, or
files already exist. It writes all files or none.`,
		Example: `  provision cluster adopt --talosconfig ~/.talos/config --dry-run
  provision cluster adopt k8s-prod --talosconfig talosconfig --bmc 10.99.0.0/28`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f.bmc.Changed = cmd.Flags().Changed
			err := clusterAdopt(cmd.Context(), a, a.Flags.Cluster, f)
			if errors.Is(err, adopt.ErrRefused) {
				return session.ExitWith(session.ExitRefused, err.Error())
			}
			return err
		},
	}
	p := c.Flags()
	p.StringVar(&f.talosconfig, "talosconfig", "", "talosconfig whose current context has the role os:admin in the cluster")
	p.StringVar(&f.out, "out", "", "directory for the secrets and patches (default: configs/CLUSTER beside the inventory)")
	p.StringSliceVar(&f.members, "members", nil, "IP addresses of members that neither the talosconfig nor the cluster lists")
	p.StringSliceVar(&f.skip, "skip", nil, "names of members to skip, such as a dead one")
	p.StringVar(&f.given.Secrets, "secrets", "", "the cluster's secrets bundle, used in place; may be sops-encrypted")
	p.StringVar(&f.given.VersionContract, "version-contract", "", "Talos version whose defaults the configs use, such as v1.13 (default: the one with the fewest differences)")
	p.StringSliceVar(&f.given.Patches, "patches", nil, "existing patches, used in place: files, directories, or a directory with all/, controlplane/, worker/ and node/")
	p.StringSliceVar(&f.given.Secret, "secret-key", nil, "keys of the machine config to treat as secret, as config diff names them")
	p.StringSliceVar(&f.given.Plain, "plain-key", nil, "keys of the machine config to write in plain text")
	p.BoolVar(&f.dryRun, "dry-run", false, "show what would be written, and write nothing")
	f.bmc.AddBMCFlags(p)
	_ = c.MarkFlagDirname("out") // it fails only for an unknown flag
	return c
}

// reader returns what reads the cluster of the talosconfig.
func (f adoptFlags) reader(ctx context.Context, progress io.Writer) (adopt.Reader, error) {
	r := adopt.Reader{More: f.members, Skip: f.skip, Progress: func(line string) { session.Say(progress, "%s\n", line) }}
	if f.talosconfig == "" {
		return r, session.UsageError("pass the cluster's credentials: --talosconfig FILE")
	}
	for _, address := range f.members {
		if _, err := netip.ParseAddr(address); err != nil {
			return r, session.UsageError("--members: %q is not a valid IP address", address)
		}
	}
	access, err := session.ReadTalosconfigFlag(ctx, f.talosconfig)
	r.Admin = talos.Admin{Access: access}
	return r, err
}

func clusterAdopt(ctx context.Context, a *session.App, name string, f adoptFlags) error {
	reader, err := f.reader(ctx, a.ErrOut)
	if err != nil {
		return err
	}
	s, err := a.Open()
	resumes := err == nil && !f.dryRun && fileset.IsUnfinished(s.Config.Inventory)
	if resumes {
		err = finishInterruptedWrites(ctx, s.App, s.Config.Inventory)
	}
	if err != nil {
		return err
	}
	if s.Tree, err = inventorycmd.GrowingInventory(a, s.Config); err != nil {
		return err
	}
	running, err := reader.Read(ctx)
	if err != nil {
		return err
	}
	o, err := adoptOptions(ctx, s, cmp.Or(name, running.Name), f)
	if err != nil {
		return err
	}
	if resumes && slices.ContainsFunc(s.Tree.Nodes, func(n inventory.Node) bool { return n.Cluster == o.Name && n.GeneratesConfig() }) {
		return reportFinishedAdoption(s, o.Name)
	}
	var plan *adopt.Plan
	s.Meanwhile(func() string { return "generating and verifying the patches of " + o.Name }, func() { plan, err = running.Plan(ctx, o) })
	if s.PrintFindings(plan.Findings); err == nil && !f.dryRun {
		if err = plan.Write(ctx); err == nil {
			recordAdoption(ctx, s, plan)
		}
	}
	switch {
	case err != nil:
		return err
	case s.AsJSON:
		return s.PrintJSON(adoptResult{plan, !f.dryRun})
	}
	return printAdoption(s.Out, plan, f.dryRun)
}

// reportFinishedAdoption is for files that an interrupted command has planned, so their plan is not known.
func reportFinishedAdoption(s *session.Session, cluster string) error {
	if s.AsJSON {
		return s.PrintJSON(adoptResult{&adopt.Plan{Cluster: cluster}, true})
	}
	s.Flags.Cluster = cluster
	return session.Tell(s.Out, "The files of %s are complete. Review the plain patches for secrets before you commit them.\nNext: %s\n", cluster, s.Flags.Propose("config diff"))
}

type adoptResult struct {
	*adopt.Plan
	Written bool `json:"written"`
}

// recordAdoption stores that the nodes are installed. The files are written by then, so a failure is only a note.
func recordAdoption(ctx context.Context, s *session.Session, plan *adopt.Plan) {
	if others, err := s.FindOtherDaemons(); err != nil || len(others) > 0 {
		plan.Notes = append(plan.Notes, "The daemon records the nodes as installed once you have pushed the new files.")
		return
	}
	state, err := s.OpenState(ctx, session.Need{Duty: daemon.Holds})
	if err == nil {
		err = errors.Join(cluster.NoteAdopted(state, plan.Adopted), state.Close())
	}
	if err != nil {
		s.Log.DebugContext(ctx, "cannot record the adopted nodes", "error", err)
		plan.Notes = append(plan.Notes, "The state is in use or not writable, so the nodes are not yet recorded as installed. A daemon records them once it has read the new files.")
	}
}

// adoptOptions says where the files go, and asks the BMCs.
func adoptOptions(ctx context.Context, s *session.Session, name string, f adoptFlags) (o adopt.Options, err error) {
	o = f.given
	o.Name, o.Inventory, o.Registry = name, s.Config.Inventory, s.Config.Upgrade.Registry
	if err := o.Check(); err != nil {
		return o, session.UsageError("%v", err)
	}
	if !inventorycmd.ClusterName.MatchString(name) {
		return o, session.UsageError("%q is not a valid cluster name: use one without spaces or slashes", name)
	}
	o.Configs = o.FolderIn(cmp.Or(f.out, filepath.Join(filepath.Dir(filepath.Clean(o.Inventory)), "configs", name)))
	if err := checkOutside(o.Inventory, o.Configs); err != nil || f.bmc.BMCs == "" {
		return o, err
	}
	if err := f.bmc.Check(name); err != nil {
		return o, err
	}
	s.Flags.Cluster = name // its defaults have the account of the BMCs
	o.BMCs, o.BMCFields, _, err = inventorycmd.ScanBMCs(ctx, s, f.bmc)
	return o, err
}

func printAdoption(w io.Writer, p *adopt.Plan, dryRun bool) error {
	err := session.TableOf(w, []string{"NODE", "ROLE", "ADDRESS", "TALOS", "KUBERNETES", "SCHEMATIC", "BMC"}, p.Nodes, func(n adopt.Node) []string {
		return []string{n.Name, n.Role, n.IP, n.TalosVersion, n.KubernetesVersion, session.OrDash(health.ShortSchematic(n.SchematicID)), session.OrDash(n.BMC)}
	})
	verb, next := "wrote", "Next: "+advice.ConfigDiff.Of(p.Cluster).String()
	if dryRun {
		verb, next = "would write", "Nothing was written."
	}
	session.Say(w, "\n")
	for _, f := range p.Files {
		session.Say(w, "%s %s%s\n", verb, f.Path, describeProtection(f.Protection, f.Recipients))
	}
	if slices.ContainsFunc(p.Files, func(f adopt.File) bool { return len(f.Review) > 0 }) {
		session.Say(w, "\nThese URLs, domains and values are in plain text. Review them before you commit; --secret-key KEY protects one.\n")
	}
	for _, f := range p.Files {
		for _, key := range f.Review {
			session.Say(w, "  %s: %s\n", f.Path, key)
		}
	}
	if len(p.Overrides) > 0 {
		session.Say(w, "\nThe nodes do not run these values of your patches, so the new ones override them. To apply one, remove its override.\n")
	}
	for _, o := range p.Overrides {
		session.Say(w, "  %s: %s: %s %s\n", inventory.Origin{File: o.File, Line: o.Line}, o.Key, inventory.Origin{File: o.By, Line: o.ByLine}, o.How)
	}
	session.Say(w, "\nThe files reproduce each node's running machine config, with version contract %s.\n", p.VersionContract)
	for _, note := range p.Notes {
		session.Say(w, "%s\n", note)
	}
	printRecoveryCopy(w, p.RecoveryCopy)
	return cmp.Or(err, session.Tell(w, "%s\n", next))
}

// finishInterruptedWrites completes the files of a killed command, before this one reads them.
func finishInterruptedWrites(ctx context.Context, a *session.App, dirs ...string) error {
	for _, dir := range dirs {
		written, err := fileset.Finish(ctx, dir)
		for _, file := range written {
			session.Say(a.ErrOut, "wrote %s, which an interrupted command had left\n", session.RootForReports(file))
		}
		if err != nil {
			return session.ExitWith(session.ExitRefused, err.Error())
		}
	}
	return nil
}
