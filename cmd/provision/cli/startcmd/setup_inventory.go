package startcmd

import (
	"cmp"
	"io"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
)

// existingInventory is what init finds in the inventory's directory.
type existingInventory struct {
	nodes []inventory.Node
	// defaultsFile is in the inventory's root, and may not exist.
	defaultsFile string
	// hasDefaults means that it exists, or that the nodes do without it. Then init's defaults would change them.
	hasDefaults bool
}

// readExistingInventory leaves the mistakes in the files to the doctor.
func readExistingInventory(dir string) (existingInventory, error) {
	found := existingInventory{defaultsFile: filepath.Join(dir, "_defaults.yaml")}
	if !session.Exists(dir) {
		return found, nil
	}
	if other := filepath.Join(dir, "_defaults.yml"); session.Exists(other) {
		found.defaultsFile = other
	}
	tree, _, err := inventory.Load(dir)
	if err != nil {
		return found, err
	}
	found.nodes = tree.Nodes
	hasVersion := func(n inventory.Node) bool { return n.TalosVersion != "" }
	found.hasDefaults = session.Exists(found.defaultsFile) || slices.ContainsFunc(tree.Nodes, hasVersion)
	return found, nil
}

func likelyCluster(s *setup) string {
	if len(s.found.nodes) == 0 {
		return "k8s-prod"
	}
	return cmp.Or(s.found.nodes[0].Cluster, "k8s-prod")
}

// listBMCs returns the BMC settings of the chosen cluster's nodes.
func (s *setup) listBMCs() []inventory.BMC {
	var bmcs []inventory.BMC
	for _, n := range s.found.nodes {
		if n.Cluster == s.cluster {
			bmcs = append(bmcs, n.BMC)
		}
	}
	return bmcs
}

// readDefaultBMC returns the settings that a new node of the chosen cluster would inherit.
func (s *setup) readDefaultBMC() inventory.BMC {
	if !s.found.hasDefaults {
		return inventory.BMC{}
	}
	defaults, _ := discovery.Defaults(s.Inventory, s.cluster) // the doctor reports defaults that cannot be read
	return defaults
}

func (s *setup) hasBMCAddresses() bool {
	return slices.ContainsFunc(s.listBMCs(), func(b inventory.BMC) bool { return b.Address != "" })
}

// hasCredentials reports whether the existing inventory says where a BMC password is.
func (s *setup) hasCredentials() bool {
	if !s.found.hasDefaults {
		return false
	}
	return slices.ContainsFunc(append(s.listBMCs(), s.readDefaultBMC()), func(b inventory.BMC) bool {
		return b.PasswordEnv != "" || b.PasswordFile != "" || len(b.PasswordCommand) > 0
	})
}

// keepCredentials says which answers have no effect on the credentials of an existing inventory.
func (s *setup) keepCredentials(out io.Writer, f session.Flags, e *encryption) error {
	if s.Username != "" || s.PasswordFile != "" {
		session.Say(out, "warning: --bmc-username and --bmc-password-file are not used, because %s has BMC credentials\n", s.Inventory)
	}
	if !e.chosen {
		return nil
	}
	session.Say(out, "The existing secrets are unchanged. To encrypt them, run `%s` afterwards.\n", f.Propose("init", "--sops"))
	return e.EnsureRule(filepath.Join(e.Dir, passwordFile))
}

// credentialFlags returns the answers as flags of discover, which saves them beside each address that it adds.
func (s *setup) credentialFlags() []string {
	args := []string{"--username", s.Username}
	if s.PasswordFile == "" {
		args = append(args, "--password-env", "BMC_PASSWORD")
	} else {
		args = append(args, "--password-file", s.PasswordFile)
	}
	return args
}

// printNextSteps says how the inventory gets what it still lacks.
func (s *setup) printNextSteps(out io.Writer, f session.Flags) error {
	asked := !s.hasCredentials()
	if asked && s.PasswordFile == "" {
		session.Say(out, "\nExport BMC_PASSWORD, and pass it on with `sudo --preserve-env=BMC_PASSWORD`.\n")
	}
	f.Cluster = "" // each command below names it
	discover := []string{"--cluster", s.cluster, "--bmc", cmp.Or(s.bmcs, "FIRST-BMC,SECOND-BMC"), "--install", "--write"}
	unsaved := asked && s.found.hasDefaults
	switch {
	case unsaved && s.hasBMCAddresses():
		block, err := s.render(credentialsTemplate)
		if err != nil {
			return err
		}
		session.Say(out, "\nThe inventory has no BMC credentials. Add them to %s:\n\n", s.found.defaultsFile)
		if _, err := io.WriteString(out, block); err != nil {
			return err
		}
	case unsaved:
		discover = append(discover, s.credentialFlags()...)
	}
	if s.hasBMCAddresses() && s.bmcs == "" {
		if slices.ContainsFunc(s.listBMCs(), discovery.AwaitsFirstContact) {
			return session.Tell(out, "\nNext: %s\n", f.Propose("inventory discover", "--cluster", s.cluster, "--pin", "--write"))
		}
		return session.Tell(out, "\nNext: %s\n", f.Propose("plan", "--cluster", s.cluster))
	}
	return session.Tell(out, "\nNext: %s\n", f.Propose("inventory discover", discover...))
}
