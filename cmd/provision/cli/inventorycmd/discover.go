package inventorycmd

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/cmd/provision/cli/machinecmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/bmcaddr"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
)

// DiscoverFlags are the flags of `inventory discover`.
type DiscoverFlags struct {
	BMCs, username, passwordEnv, passwordFile, caFile, nameFormat string
	privilege                                                     string
	port                                                          uint16
	timeout                                                       time.Duration
	basicAuth, insecure, pin, write, install                      bool
	Changed                                                       func(flag string) bool
	nodes                                                         map[string]bool // those of --node, by cluster/name; nil without it
	held                                                          map[string]bool // by cluster/name
	completion                                                    completion
}

func discoverCommand(a *session.App) *cobra.Command {
	var f DiscoverFlags
	c := &cobra.Command{
		Use:   "discover --bmc CIDR|LIST|FILE",
		Short: "Query BMCs and generate node files for their machines",
		Long: `discover logs in to each BMC once, reads serial, board serial, UUID and MACs, and
logs out. It changes nothing on any machine. A machine that the inventory does not
have gets a new node file. If a node has this bmc.address, or is recognised and has
none, the missing values are added to its file. Without --write, discover only shows
what it would write.
See ` + wording.ManualURL("inventory.md#discover-servers") + `

If a node is on hold, and its board, a NIC or the whole server was replaced, discover shows
the values that have changed. With --write, it asks before it replaces them in the file.

With --complete, a new node also gets a role, the next free address of the cluster's
range, and the network, NIC and install disk that its siblings have. An address is free
unless the inventory, an API endpoint, a machine config, provision.yaml or this host has it,
or the state, if there is one, knows an installed machine there.
A node whose disk cannot be determined stops in maintenance mode, and discover reports it.

Credentials and TLS settings come from the flags. Without them, they come from the node
with that bmc.address, or from _defaults.yaml. Settings that the defaults lack are saved
in the new files, except passwords.

At the first contact with a BMC whose certificate no CA verifies, its key is saved as
bmc.fingerprint, and later commands accept only that key. With --insecure, insecure: true
or a CA, only --pin saves it. If a key has changed, --pin --write shows both fingerprints,
and asks before it sends the password to the new key. Without --bmc, --pin queries the
BMCs that the cluster's nodes already have, or those of --node.

In a range, only a device whose Redfish service root lists Systems gets the password.

Writes are atomic per file, and never overwrite concurrent edits. Nothing is written if
the resulting inventory would be invalid.

-o json prints one document: bmcs (address, system, name, status, facts, node, file,
action, reason), chassis (serials, nodes, toldApartBy, values), files (file, new, diff), written
and stopped.

Exit status: 0 done; 1 no BMC responded, one rejected the credentials, or the scan was
stopped; 2 usage, configuration or inventory error; 3 some machines are in conflict
and need your decision, and the others were written.`,
		Example: `  provision inventory discover --bmc 10.99.0.0/28 --cluster k8s-prod
  provision inventory discover --bmc bmcs.txt --cluster k8s-prod --write
  provision inventory discover --bmc 10.99.0.15 --cluster k8s-prod --install --complete --write
  provision inventory discover --cluster k8s-prod --node node-02 --pin --write`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f.Changed = cmd.Flags().Changed
			return inventoryDiscover(cmd.Context(), a, f)
		},
	}
	p := c.Flags()
	f.AddBMCFlags(p)
	p.StringVar(&f.nameFormat, "name-format", "node-%02d", "name pattern for new nodes; numbering continues after the highest number in the cluster")
	p.BoolVar(&f.install, "install", false, "mark the new nodes install: true, so that the next installation of the cluster includes them")
	p.BoolVar(&f.pin, "pin", false, "save the key that each BMC presents as bmc.fingerprint, also if it has changed or needs no pin")
	f.completion.addFlags(p)
	p.BoolVar(&f.write, "write", false, "write the files, instead of showing what would be written")
	a.AddYes(c, "with --write: take changed keys, and the new serials and MACs of a held node, without asking")
	return c
}

// AddBMCFlags adds the flags that say which BMCs are asked, and how.
func (f *DiscoverFlags) AddBMCFlags(p *pflag.FlagSet) {
	p.StringVar(&f.BMCs, "bmc", "", "BMCs: 10.0.0.0/28, FIRST-LAST, a comma-separated list (host, host:port, https://host), or a file with one per line; prefix a host or network with ipmi:// to use IPMI")
	p.Uint16Var(&f.port, "port", 443, "port for addresses that do not specify one")
	p.StringVar(&f.username, "username", "", "BMC username")
	p.StringVar(&f.passwordEnv, "password-env", "", "environment variable that holds the password")
	p.StringVar(&f.passwordFile, "password-file", "", "file that holds the password")
	p.BoolVar(&f.basicAuth, "basic-auth", false, "use HTTP Basic authentication instead of a session")
	p.StringVar(&f.caFile, "ca-file", "", "PEM file of the CA that signed the BMC certificates")
	p.BoolVar(&f.insecure, "insecure", false, "accept any certificate")
	machinecmd.PrivilegeFlag(p, &f.privilege, "")
	p.DurationVar(&f.timeout, "timeout", 3*time.Second, "connection timeout per address")
}

// ClusterName matches the names that a folder of the inventory can have.
var ClusterName = regexp.MustCompile(`^[^/\\\s._][^/\\\s]*$`)

// Check returns a usage error for flags that are missing or contradict each other.
func (f DiscoverFlags) Check(cluster string) error {
	switch {
	case f.BMCs == "" && !f.pinsInventory():
		return session.UsageError("specify the BMCs: --bmc 10.0.0.0/28, a comma-separated list, or a file")
	case f.pinsInventory() && f.Changed("port"):
		return session.UsageError("--port only applies to the addresses of --bmc: omit it, or pass --bmc too")
	case !ClusterName.MatchString(cluster):
		return session.UsageError("--cluster %q is not a valid directory name: use a name without spaces or slashes", cluster)
	case f.passwordEnv != "" && f.passwordFile != "":
		return session.UsageError("--password-env and --password-file are mutually exclusive: pass only one")
	case f.insecure && f.caFile != "":
		return session.UsageError("--insecure and --ca-file are mutually exclusive: pass only one")
	}
	return nil
}

func inventoryDiscover(ctx context.Context, a *session.App, f DiscoverFlags) error {
	if err := a.NeedCluster(ctx); err != nil {
		return err
	}
	if err := f.Check(a.Flags.Cluster); err != nil {
		return err
	}
	if a.Flags.Nodes != "" && !f.pinsInventory() {
		return session.UsageError("--node has no effect here: it selects the BMCs for --pin without --bmc")
	}
	s, err := a.Open()
	if err != nil {
		return err
	}
	if s.Tree, err = GrowingInventory(a, s.Config); err != nil {
		return err
	}
	if f.pinsInventory() {
		if err := f.takeBMCsOf(s.Tree, a.Flags); err != nil {
			return err
		}
	}
	if err := f.completion.prepare(ctx, s, f.Changed); err != nil {
		return err
	}
	f.held = findHeldNodes(ctx, s)
	seen, fields, stopped, err := ScanBMCs(ctx, s, f)
	if err != nil {
		return err
	}
	if f.nodes != nil { // a BMC may have more systems than were selected (I16)
		seen = slices.DeleteFunc(seen, func(s discovery.Sighting) bool { return s.Node == nil })
	}
	d := &discoveryResult{App: a, dir: s.Config.Inventory, stopped: stopped}
	d.report, err = discovery.Propose(seen, s.Tree, discovery.Options{
		Inventory: s.Config.Inventory, Cluster: a.Flags.Cluster, NameFormat: f.nameFormat, BMC: fields, Install: f.install, Held: f.held,
	})
	if err == nil && f.completion.complete {
		err = f.completion.apply(s, &d.report)
	}
	if err != nil {
		return session.ExitWith(session.ExitUsage, err.Error())
	}
	if f.write && !stopped {
		if err := d.confirmRepairs(ctx); err != nil {
			return err
		}
	}
	return d.conclude(f.write, s.AsJSON)
}

// findHeldNodes returns those that a person holds. Without the state there are none, and a changed machine is a conflict.
func findHeldNodes(ctx context.Context, s *session.Session) map[string]bool {
	held := map[string]bool{}
	if len(s.Tree.Nodes) == 0 {
		return held
	}
	err := s.WithDaemon(ctx, session.OptionalState, func(ctx context.Context, d session.Daemon) error {
		known, err := d.Machines(ctx)
		if err != nil {
			return err
		}
		for i, machine := range known.FindAll(s.Tree.Nodes) {
			held[s.Tree.Nodes[i].ID()] = machine.Hold != nil && !machine.Hold.Removed
		}
		return nil
	})
	if err != nil {
		session.Say(s.ErrOut, "warning: the holds cannot be read, so no file follows a repaired machine: %v\n", err)
	}
	return held
}

// ScanBMCs asks the BMCs of the flags. fields are the settings that a node needs for its BMC.
func ScanBMCs(ctx context.Context, s *session.Session, f DiscoverFlags) (seen []discovery.Sighting, fields []discovery.Field, stopped bool, err error) {
	jobs, fields, err := discoverJobs(ctx, s.App, f, s.Config, s.Tree)
	if err != nil {
		return nil, nil, false, err
	}
	o, err := s.HostOptions(nil)
	if err != nil {
		return nil, nil, false, err
	}
	h := host.New(o)
	scanner := discovery.Scanner{
		ConnectTimeout: f.timeout,
		OnSighting:     func(done, total int, seen discovery.Sighting) { printSighting(s.App, done, total, seen) },
		Dial: func(ctx context.Context, n inventory.Node, serversOnly bool) (discovery.BMC, error) {
			client, err := h.ScanClient(ctx, n, serversOnly)
			if err != nil {
				return nil, err
			}
			return f.completion.watch(n, client), nil
		},
		ReadKey: func(ctx context.Context, n inventory.Node) (string, error) {
			return o.BMCs.ReadKey(ctx, power.ConfigOf(n))
		},
	}
	if f.pin && f.write {
		if err := takeChangedKeys(ctx, s, scanner, f, jobs); err != nil {
			return nil, nil, false, err
		}
	}
	seen, stopped, err = scanner.Scan(ctx, jobs)
	adviseOnKeys(s.App, seen)
	return seen, fields, stopped, err
}

// GrowingInventory reads the inventory. If there is none yet, it returns an empty one.
func GrowingInventory(a *session.App, c settings.File) (*inventory.Tree, error) {
	if _, err := os.Stat(c.Inventory); errors.Is(err, fs.ErrNotExist) {
		return &inventory.Tree{}, nil
	}
	return a.LoadInventory(c, inventory.RuleNoNodes)
}

// discoverJobs returns the BMCs to ask with their credentials, and the fields for the BMC in new node files.
func discoverJobs(ctx context.Context, a *session.App, f DiscoverFlags, c settings.File, tree *inventory.Tree) ([]discovery.Job, []discovery.Field, error) {
	targets, err := discovery.ParseTargets(f.BMCs, f.port, session.IsRegular, os.ReadFile)
	if err != nil {
		return nil, nil, session.UsageError("--bmc: %v", err)
	}
	defaults, err := discovery.Defaults(c.Inventory, a.Flags.Cluster)
	if err != nil {
		return nil, nil, session.ExitWith(session.ExitUsage, err.Error())
	}
	known := map[string][]*inventory.Node{}
	for i := range tree.Nodes {
		n := &tree.Nodes[i]
		if endpoint, err := discovery.Endpoint(n.BMC.Address, 443); err == nil && n.BMC.Address != "" {
			known[endpoint] = append(known[endpoint], n)
		}
	}
	defaults.CAFile = session.FindHostFile(a, defaults.CAFile)
	var jobs []discovery.Job
	for _, t := range targets {
		nodes := selectNodesOfSystem(known[t.Endpoint], t)
		if len(nodes) == 0 {
			jobs = append(jobs, discovery.Job{Target: t, BMC: f.applyTo(defaults), Pin: f.pin})
		}
		for _, n := range nodes { // a BMC of several systems has several nodes
			if f.nodes == nil || f.nodes[n.ID()] {
				jobs = append(jobs, discovery.Job{Target: t, BMC: f.applyTo(n.BMC), Node: n, Pin: f.pin})
			}
		}
	}
	discovery.SharePins(ctx, jobs, tree.Nodes)
	return jobs, f.newFields(defaults), checkAccounts(ctx, a, jobs)
}

// selectNodesOfSystem leaves out the nodes of a BMC that have another system than the target names.
func selectNodesOfSystem(nodes []*inventory.Node, t discovery.Target) []*inventory.Node {
	address, err := bmcaddr.Parse(t.Address)
	if err != nil || address.System == "" {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n *inventory.Node) bool {
		return n.BMC.System != "" && !strings.EqualFold(path.Base(n.BMC.System), address.System)
	})
}

// checkAccounts returns an error if a BMC has no user or password. It is called before any BMC is contacted, because
// otherwise a variable that is not set would look like a wrong password.
func checkAccounts(ctx context.Context, a *session.App, jobs []discovery.Job) error {
	checked := map[[2]string]bool{}
	for _, j := range jobs {
		b := j.BMC
		if b.Username == "" || b.PasswordEnv == "" && b.PasswordFile == "" && len(b.PasswordCommand) == 0 {
			return session.UsageError("missing credentials for BMC %s: pass --username, and --password-env or --password-file, or set bmc.username and bmc.passwordEnv in a _defaults.yaml", j.Address)
		}
		source := [2]string{b.PasswordEnv, b.PasswordFile}
		if len(b.PasswordCommand) > 0 || checked[source] {
			continue // the program for a password runs only when the password is needed
		}
		checked[source] = true
		b.Address = j.Address
		if _, err := a.Password(ctx, b); err != nil {
			return session.ExitWith(session.ExitUsage, err.Error())
		}
	}
	return nil
}

// applyTo returns the settings of a BMC from the inventory, with those of the flags in their place.
func (f DiscoverFlags) applyTo(b inventory.BMC) inventory.BMC {
	b.Username = cmp.Or(f.username, b.Username)
	b.IPMIPrivilege = cmp.Or(f.privilege, b.IPMIPrivilege)
	if f.passwordEnv != "" || f.passwordFile != "" {
		b.PasswordEnv, b.PasswordFile, b.PasswordCommand = f.passwordEnv, f.passwordFile, nil
	}
	if f.Changed("basic-auth") {
		b.BasicAuth = f.basicAuth
	}
	if f.Changed("insecure") || f.caFile != "" {
		b.Insecure, b.CAFile = f.insecure, f.caFile
	}
	return b
}

// newFields returns the fields that a new node file needs, so that later commands log in to the BMC as this one
// did. These are the settings that differ from the defaults.
func (f DiscoverFlags) newFields(defaults inventory.BMC) []discovery.Field {
	b := f.applyTo(defaults)
	var fields []discovery.Field
	for _, field := range []struct{ name, value, byDefault string }{
		{"bmc.username", b.Username, defaults.Username},
		{"bmc.passwordEnv", b.PasswordEnv, defaults.PasswordEnv},
		{"bmc.passwordFile", b.PasswordFile, defaults.PasswordFile},
		{"bmc.basicAuth", strconv.FormatBool(b.BasicAuth), strconv.FormatBool(defaults.BasicAuth)},
		{"bmc.ipmiPrivilege", b.IPMIPrivilege, defaults.IPMIPrivilege},
		{"bmc.insecure", strconv.FormatBool(b.Insecure), strconv.FormatBool(defaults.Insecure)},
		{"bmc.caFile", b.CAFile, defaults.CAFile},
	} {
		if field.value != "" && field.value != field.byDefault {
			fields = append(fields, discovery.Field{Name: field.name, Values: []string{field.value}})
		}
	}
	return fields
}
