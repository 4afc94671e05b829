package startcmd

import (
	"cmp"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/fileset"
	"github.com/talos-provision/provision/provisioner/setup/layout"
	"github.com/talos-provision/provision/provisioner/setup/protection"
	"github.com/talos-provision/provision/provisioner/setup/sops"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/diskinfo"
)

// initResult has what `cluster init` has written.
type initResult struct {
	Cluster           string            `json:"cluster"`
	Dir               string            `json:"dir"`
	Files             []string          `json:"files"` // in Dir
	TalosVersion      string            `json:"talosVersion"`
	KubernetesVersion string            `json:"kubernetesVersion"`
	Image             string            `json:"image"`
	Endpoint          string            `json:"endpoint"`
	Inventory         layout.References `json:"inventory"`
	// InventoryFiles are the files that were changed, relative to the inventory.
	InventoryFiles []string `json:"inventoryFiles,omitempty"`
	// RecoveryCopy is the directory with a copy of the secrets, outside of the working tree.
	RecoveryCopy string `json:"recoveryCopy,omitempty"`

	from     machineconfig.Cluster
	defaults string // the path of the cluster's _defaults.yaml
	// talosconfigFails means that a warning has said how to replace the talosconfig.
	talosconfigFails bool
}

func newInitResult(inventoryDir string, configs *layout.Configs, from machineconfig.Cluster, written []string) initResult {
	defaults := filepath.Join(inventoryDir, from.Name, "_defaults.yaml")
	return initResult{
		Cluster: from.Name, Dir: configs.Dir, Files: append([]string{}, written...), TalosVersion: from.TalosVersion,
		KubernetesVersion: configs.From.KubernetesVersion, Image: from.Image(), Endpoint: from.Endpoint,
		Inventory: layout.ReferencesIn(defaults, configs.Dir), from: from, defaults: defaults,
	}
}

// printFiles lists the files, and says what they install.
func (r initResult) printFiles(w io.Writer) {
	for _, name := range r.Files {
		path := filepath.Join(r.Dir, name)
		content, _ := fileset.Read(path) // it was just written
		session.Say(w, "wrote %s%s\n", path, describeProtection("", sops.Recipients(content)))
	}
	switch {
	case len(r.InventoryFiles) > 0:
		session.Say(w, "wrote %s\n", english.Plural(len(r.InventoryFiles), "inventory file", ""))
	case len(r.Files) == 0 && r.talosconfigFails:
		session.Say(w, "No file was written. The talosconfig needs the step in the warning above.\n")
	case len(r.Files) == 0:
		session.Say(w, "All files are up to date.\n")
	}
	session.Say(w, "\nTalos %s with Kubernetes %s, installed from %s\n", r.TalosVersion, r.KubernetesVersion, r.Image)
	printRecoveryCopy(w, r.RecoveryCopy)
}

// printInstructions says what the inventory needs, if the command has left it alone.
func (r initResult) printInstructions(w io.Writer) {
	d := r.Inventory
	session.Say(w, "\nAdd this to %s:\n\n", r.defaults)
	session.Say(w, "machineConfig: %s\nconfigPatches:\n- %s\ntalosconfig: %s\n", d.MachineConfig, d.ConfigPatches[0], d.Talosconfig)
	session.Say(w, "\nand the role of each node to its file, controlplane or worker:\n\nlabels: {%s: controlplane}\n\n", layout.RoleLabel)
	if r.from.InstallDisk == "" {
		session.Say(w, "No install disk is set yet: set installDisk in the inventory.\n")
	}
	if len(r.from.Endpoints) == 0 {
		session.Say(w, "The talosconfig has no endpoints yet: no node of the inventory has an ip and the label role: controlplane.\n")
	}
	session.Say(w, "Or run the command again without --endpoint, and it writes the inventory for you.\n")
}

// printLayout shows what each node becomes, and the command that installs them.
func (r initResult) printLayout(w io.Writer, c *clusterAnswers, next session.Flags) error {
	session.Say(w, "\n")
	err := session.TableOf(w, []string{"NODE", "ROLE", "ADDRESS", "LINK", "INSTALL DISK"}, c.Nodes, func(n *layout.Node) []string {
		disk := cmp.Or(n.NamedDisk(), r.from.InstallDisk)
		switch reported, found := n.ChosenDisk(); {
		case found && reported.Path == disk:
			disk = reported.Summary()
		case found:
			disk += ", now " + reported.Summary()
		case n.LostDisk():
			disk += ", NOT FOUND"
		}
		return []string{n.Name, n.Role(), session.OrDash(n.IP), n.Link(), session.OrDash(disk)}
	})
	printUsedDisks(w, c.Where(func(n *layout.Node) bool { return n.IsPending() && n.Hardware != nil }))
	session.Say(w, "\nThe Kubernetes API is at %s.\n", r.Endpoint)
	next.Cluster, next.Sudo = r.Cluster, next.Server == ""
	if open := c.withoutDisk(); len(open) > 0 {
		session.Say(w, "No disk is known for %s. The next installation takes them to maintenance mode; then run this command again.\n", session.FoldNames(layout.Names(open)))
	}
	lost := c.Where((*layout.Node).LostDisk)
	for _, n := range lost {
		session.Say(w, "%s: %s. To accept it, run this command with --install-disk auto; or set installDisk in %s.\n", n.Name, diskProposal(n), n.File)
	}
	onlyRenews := len(r.InventoryFiles) == 0 && slices.Equal(r.Files, []string{machineconfig.TalosconfigFile}) // a clone may have no state
	if waiting := c.Where(func(n *layout.Node) bool { return !n.Installed }); onlyRenews || len(waiting) == 0 {
		return err
	}
	next.Exclude = session.FoldNames(layout.Names(lost))
	return cmp.Or(err, session.Tell(w, "Next: %s\n", next.Propose("install")))
}

// printUsedDisks shows the disks that are not empty, and the wipes that must precede the installation.
func printUsedDisks(w io.Writer, nodes []*layout.Node) {
	for _, g := range session.Grouped(nodes, listUsedDisks, func(n *layout.Node) string { return n.Name }) {
		if g.Key != "" {
			session.Say(w, "\nAt the last run, these disks of %s were not empty:\n", session.FoldNames(g.Names))
		}
		for line := range strings.Lines(g.Key) {
			session.Say(w, "%s\n", strings.TrimSuffix(line, "\n"))
		}
	}
	for _, n := range nodes {
		if disk, _ := n.ChosenDisk(); disk.WipeWith != "" {
			session.Say(w, "\n%s cannot be installed while an array or a volume holds %s. To destroy that with all its data, run `%s`.\n",
				n.Name, disk.Path, diskinfo.WipeCommand(n.Node, []string{disk.WipeWith}, talos.WipeFast))
		}
	}
}

func listUsedDisks(n *layout.Node) string {
	var lines strings.Builder
	chosen, _ := n.ChosenDisk()
	for _, d := range n.Hardware.Disks {
		switch {
		case d.Contents == "", d.System:
		case d.Path == chosen.Path:
			session.Say(&lines, "  %s, the INSTALL DISK: %s\n", d.Summary(), d.Contents)
		default:
			session.Say(&lines, "  %s: %s\n", d.Summary(), d.Contents)
		}
	}
	return lines.String()
}

func printRecoveryCopy(w io.Writer, dir string) {
	if dir != "" {
		session.Say(w, "\nThe cluster's secrets have a recovery copy in %s\n", dir)
	}
}

// describeProtection returns the note that follows the name of a file.
func describeProtection(level protection.Level, recipients []string) string {
	switch {
	case len(recipients) > 0:
		return " (encrypted with sops for " + strings.Join(recipients, ", ") + ")"
	case level == protection.Filter:
		return " (encrypted by a git filter)"
	case level == protection.Ignored:
		return " (secret, ignored by git)"
	}
	return ""
}
