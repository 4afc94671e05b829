package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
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
	bmc              discoverFlags
}

func clusterAdoptCommand(a *app) *cobra.Command {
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
			f.bmc.changed = cmd.Flags().Changed
			err := a.clusterAdopt(cmd.Context(), a.flags.cluster, f)
			if errors.Is(err, adopt.ErrRefused) {
				return &statusError{exitRefused, err.Error()}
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
	f.bmc.addBMCFlags(p)
	_ = c.MarkFlagDirname("out") // it fails only for an unknown flag
	return c
}

// reader returns what reads the cluster of the talosconfig.
func (f adoptFlags) reader(ctx context.Context, progress io.Writer) (adopt.Reader, error) {
	r := adopt.Reader{More: f.members, Skip: f.skip, Progress: func(line string) { say(progress, "%s\n", line) }}
	if f.talosconfig == "" {
		return r, usageError("pass the cluster's credentials: --talosconfig FILE")
	}
	for _, address := range f.members {
		if _, err := netip.ParseAddr(address); err != nil {
			return r, usageError("--members: %q is not a valid IP address", address)
		}
	}
	access, err := readTalosconfigFlag(ctx, f.talosconfig)
	r.Admin = talos.Admin{Access: access}
	return r, err
}

// readTalosconfigFlag reads the current context of a file or a pipe, which sops may have encrypted.
func readTalosconfigFlag(ctx context.Context, file string) (*talos.Access, error) {
	text, err := secret.Read(ctx, input.Config.Piped(), file)
	if err != nil {
		return nil, usageError("--talosconfig: %v", err)
	}
	access, err := talos.ReadAccess(file, text.Data, "")
	if err != nil {
		return nil, usageError("%v", err)
	}
	return access, nil
}

func (a *app) clusterAdopt(ctx context.Context, name string, f adoptFlags) error {
	reader, err := f.reader(ctx, a.errOut)
	if err != nil {
		return err
	}
	s, err := a.open()
	resumes := err == nil && !f.dryRun && fileset.IsUnfinished(s.config.Inventory)
	if resumes {
		err = s.finishInterruptedWrites(ctx, s.config.Inventory)
	}
	if err != nil {
		return err
	}
	if s.tree, err = a.growingInventory(s.config); err != nil {
		return err
	}
	running, err := reader.Read(ctx)
	if err != nil {
		return err
	}
	o, err := s.adoptOptions(ctx, cmp.Or(name, running.Name), f)
	if err != nil {
		return err
	}
	if resumes && slices.ContainsFunc(s.tree.Nodes, func(n inventory.Node) bool { return n.Cluster == o.Name && n.GeneratesConfig() }) {
		return s.reportFinishedAdoption(o.Name)
	}
	var plan *adopt.Plan
	s.meanwhile(func() string { return "generating and verifying the patches of " + o.Name }, func() { plan, err = running.Plan(ctx, o) })
	if s.printFindings(plan.Findings); err == nil && !f.dryRun {
		if err = plan.Write(ctx); err == nil {
			s.recordAdoption(ctx, plan)
		}
	}
	switch {
	case err != nil:
		return err
	case s.asJSON:
		return s.printJSON(adoptResult{plan, !f.dryRun})
	}
	return printAdoption(s.out, plan, f.dryRun)
}

// reportFinishedAdoption is for files that an interrupted command has planned, so their plan is not known.
func (s *session) reportFinishedAdoption(cluster string) error {
	if s.asJSON {
		return s.printJSON(adoptResult{&adopt.Plan{Cluster: cluster}, true})
	}
	s.flags.cluster = cluster
	return tell(s.out, "The files of %s are complete. Review the plain patches for secrets before you commit them.\nNext: %s\n", cluster, s.flags.propose("config diff"))
}

type adoptResult struct {
	*adopt.Plan
	Written bool `json:"written"`
}

// recordAdoption stores that the nodes are installed. The files are written by then, so a failure is only a note.
func (s *session) recordAdoption(ctx context.Context, plan *adopt.Plan) {
	if others, err := s.findOtherDaemons(); err != nil || len(others) > 0 {
		plan.Notes = append(plan.Notes, "The daemon records the nodes as installed once you have pushed the new files.")
		return
	}
	state, err := s.openState(ctx, need{duty: daemon.Holds})
	if err == nil {
		err = errors.Join(cluster.NoteAdopted(state, plan.Adopted), state.Close())
	}
	if err != nil {
		s.log.DebugContext(ctx, "cannot record the adopted nodes", "error", err)
		plan.Notes = append(plan.Notes, "The state is in use or not writable, so the nodes are not yet recorded as installed. A daemon records them once it has read the new files.")
	}
}

// adoptOptions says where the files go, and asks the BMCs.
func (s *session) adoptOptions(ctx context.Context, name string, f adoptFlags) (o adopt.Options, err error) {
	o = f.given
	o.Name, o.Inventory, o.Registry = name, s.config.Inventory, s.config.Upgrade.Registry
	if err := o.Check(); err != nil {
		return o, usageError("%v", err)
	}
	if !clusterName.MatchString(name) {
		return o, usageError("%q is not a valid cluster name: use one without spaces or slashes", name)
	}
	o.Configs = o.FolderIn(cmp.Or(f.out, filepath.Join(filepath.Dir(filepath.Clean(o.Inventory)), "configs", name)))
	if err := checkOutside(o.Inventory, o.Configs); err != nil || f.bmc.bmcs == "" {
		return o, err
	}
	if err := f.bmc.check(name); err != nil {
		return o, err
	}
	s.flags.cluster = name // its defaults have the account of the BMCs
	o.BMCs, o.BMCFields, _, err = s.scanBMCs(ctx, f.bmc)
	return o, err
}

func printAdoption(w io.Writer, p *adopt.Plan, dryRun bool) error {
	err := tableOf(w, []string{"NODE", "ROLE", "ADDRESS", "TALOS", "KUBERNETES", "SCHEMATIC", "BMC"}, p.Nodes, func(n adopt.Node) []string {
		return []string{n.Name, n.Role, n.IP, n.TalosVersion, n.KubernetesVersion, orDash(health.ShortSchematic(n.SchematicID)), orDash(n.BMC)}
	})
	verb, next := "wrote", "Next: "+advice.ConfigDiff.Of(p.Cluster).String()
	if dryRun {
		verb, next = "would write", "Nothing was written."
	}
	say(w, "\n")
	for _, f := range p.Files {
		say(w, "%s %s%s\n", verb, f.Path, describeProtection(f.Protection, f.Recipients))
	}
	if slices.ContainsFunc(p.Files, func(f adopt.File) bool { return len(f.Review) > 0 }) {
		say(w, "\nThese URLs, domains and values are in plain text. Review them before you commit; --secret-key KEY protects one.\n")
	}
	for _, f := range p.Files {
		for _, key := range f.Review {
			say(w, "  %s: %s\n", f.Path, key)
		}
	}
	if len(p.Overrides) > 0 {
		say(w, "\nThe nodes do not run these values of your patches, so the new ones override them. To apply one, remove its override.\n")
	}
	for _, o := range p.Overrides {
		say(w, "  %s: %s: %s %s\n", inventory.Origin{File: o.File, Line: o.Line}, o.Key, inventory.Origin{File: o.By, Line: o.ByLine}, o.How)
	}
	say(w, "\nThe files reproduce each node's running machine config, with version contract %s.\n", p.VersionContract)
	for _, note := range p.Notes {
		say(w, "%s\n", note)
	}
	printRecoveryCopy(w, p.RecoveryCopy)
	return cmp.Or(err, tell(w, "%s\n", next))
}
