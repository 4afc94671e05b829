package observation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// roleLabel is the label in which an inventory says what a node is.
const roleLabel = "role"

// conclude decides from all answers what runs on the machine, and whether it is the node.
func (o *Observer) conclude(m *Machine, seen []sighting) {
	n := m.Node
	own := slices.IndexFunc(seen, func(s sighting) bool {
		return s.probe.State != talos.Unreachable && (o.Fleet.IsNode(n, s.facts()) || s.running.Reached && hasUUID(s, m.Facts))
	})
	unproven := slices.IndexFunc(seen, func(s sighting) bool {
		// Only proof makes it another machine (I14). An address other than its ip may have been given away.
		return s.probe.State == talos.Configured && !s.foreign && o.another(m, s) == "" && (s.host == n.IP || m.Powered() != No)
	})
	var at sighting
	switch {
	case own >= 0 && seen[own].probe.State == talos.Maintenance:
		at, m.System = seen[own], Maintenance
	case own >= 0:
		at, m.System = seen[own], Configured
	case unproven >= 0:
		at, m.System = seen[unproven], Unproven
	case len(seen) > 0 && !seen[0].foreign:
		at.host = seen[0].host
		if at.host == n.IP {
			at = seen[0] // whoever reports about the node shows what is at its address
		}
	}
	m.Host, m.Probe, m.Running = at.host, at.probe, at.running
	m.Conflict = cmp.Or(o.wrongBMC(m), o.wrongTalos(m, seen), o.wrongName(m), o.namesake(m, seen))
	m.Role, m.Anonymous = o.roleOf(m), o.anonymous(m)
	m.Unfinished = !m.RunsConfig() && o.unfinished(n)
	switch m.System {
	case Configured:
		m.SystemDisk = m.Running.SystemDisk
	case Maintenance:
		m.Volumes = m.Probe.Volumes
		o.selectDisk(m)
	case Silent, Unproven:
	}
}

func (o *Observer) unfinished(n inventory.Node) bool {
	config, _ := o.Config(n)
	return len(machineconfig.Lacking(n, config)) > 0
}

// selectDisk notes where a machine in maintenance would be installed, if that destroys a volume or takes several disks.
func (o *Observer) selectDisk(m *Machine) {
	if len(m.Volumes) == 0 && len(m.Probe.Disks) < 2 {
		return
	}
	if config, _ := o.Config(m.Node); len(m.Volumes) > 0 || config.Mirrored() {
		disk, _ := config.SelectDisk(m.Probe.Disks) // whoever sends the config reports the error
		if m.SystemDisk = disk.DevPath; disk.Members != nil {
			m.Mirror = disk
		}
		if installed := m.TalosDisk(); installed != "" {
			m.SystemDisk, m.InstallDisk = installed, disk.DevPath
		}
	}
}

// hasUUID reports whether a Talos runs on the machine that a BMC has reported, whatever the files say.
func hasUUID(s sighting, reported identity.Facts) bool {
	key, agrees, _ := identity.Compare([]identity.Facts{{UUID: reported.UUID}}, identity.Facts{UUID: s.facts().UUID})
	return agrees && key == identity.KeyUUID
}

// another says which other machine a Talos has proven to run on, or returns "".
func (o *Observer) another(m *Machine, s sighting) string {
	if !s.running.Reached {
		return ""
	}
	verdict := o.Fleet.Match(s.facts())
	key, agrees, _ := identity.Compare([]identity.Facts{m.Node.Facts(), m.Facts}, s.facts())
	switch {
	case verdict.Outcome == identity.Match && verdict.Name == m.Node.ID():
		return ""
	case verdict.Outcome == identity.Match:
		return fmt.Sprintf("%s (%s)", verdict.Name, describe(s.facts()))
	case key != "" && !agrees:
		return "the machine with " + describe(s.facts())
	}
	return ""
}

// wrongBMC says why the machine behind the node's BMC is not the node's, or returns "".
func (o *Observer) wrongBMC(m *Machine) string {
	if m.Node.Name == "" || m.Manual() || m.BMCErr != nil && m.Facts.Empty() {
		return ""
	}
	if _, err := o.Fleet.Verify(m.Node, m.Facts); err != nil {
		return err.Error()
	}
	return ""
}

// anonymous says why the file of a node without a BMC names no machine of its own, or returns "".
func (o *Observer) anonymous(m *Machine) string {
	facts := m.Node.Facts()
	facts.NodeID = "" // neither firmware nor maintenance mode can prove it (I3, I5)
	switch {
	case !m.Manual() || o.Fleet.IsNode(m.Node, facts):
		return ""
	case facts.Empty():
		return "its file has no serial, boardSerial, uuid or mac"
	default:
		return o.Fleet.Match(facts).Reason
	}
}

// wrongTalos says why the Talos at the node's ip does not run on the node's machine, or returns "".
func (o *Observer) wrongTalos(m *Machine, seen []sighting) string {
	n := m.Node
	if n.IP == "" || len(seen) == 0 || seen[0].probe.State != talos.Configured {
		return ""
	}
	switch other := o.another(m, seen[0]); {
	case other == "" && n.NodeID != "" && m.System == Unproven && seen[0].running.Reached:
		return fmt.Sprintf("it is unknown whether the Talos at its address %s is %s: it shows %s, and not the node ID %s", n.IP, n.Name, describe(seen[0].facts()), n.NodeID)
	case other == "":
		return ""
	case m.Facts.Empty(), m.Manual():
		return fmt.Sprintf("the Talos at its address %s runs on %s, not on %s", n.IP, other, n.Name)
	default:
		return fmt.Sprintf("the Talos at its address %s and its BMC at %s show two different machines: Talos runs on %s, and the BMC has the machine with %s",
			n.IP, n.BMC.Address, other, describe(m.Facts))
	}
}

// wrongName says as which other node the machine works, or returns "". A machine at its own ip is its
// node, whatever it is called, because files may be renamed (I11).
func (o *Observer) wrongName(m *Machine) string {
	n := m.Node
	const is = "the machine with %s, which the inventory identifies as %s, %s as %s"
	if m.System == Configured && m.Host != n.IP {
		for _, id := range []string{o.Fleet.ownerOf(m.Host), n.Cluster + "/" + m.Running.Hostname} {
			if _, exists := o.Fleet.Node(id); exists && id != n.ID() {
				return fmt.Sprintf(is, describe(m.Running.Facts), n.Name, "runs at "+m.Host, id)
			}
		}
	}
	was, at := m.Known.Was(), cmp.Or(m.Known.Address, m.Record.Address)
	if m.System != Configured && m.System != Maintenance && m.Known.Installed() != "" && was != "" && at != n.IP && o.Fleet.ownerOf(at) == was {
		return fmt.Sprintf(is, describe(m.Known.Facts), n.Name, "was installed at "+at, was)
	}
	return ""
}

// namesake says which other machine works under the name of a node that was not found, or returns "". The
// node's BMC then most likely belongs to a neighbour. A machine at the ip of another file was renamed (I11).
func (o *Observer) namesake(m *Machine, seen []sighting) string {
	if m.System == Configured {
		return ""
	}
	for _, s := range seen {
		hostname, _, _ := strings.Cut(s.running.Hostname, ".")
		if other := o.another(m, s); hostname == m.Node.Name && other != "" && o.Fleet.ownerOf(s.host) == "" {
			return fmt.Sprintf("%s runs at %s on %s, but its file and its BMC show another machine: %s", hostname, s.host, other, describe(m.Facts))
		}
	}
	return ""
}

// describe returns the values by which a person recognises a machine.
func describe(f identity.Facts) string {
	var parts []string
	for _, fact := range []struct{ name, value string }{{"serial", f.Serial}, {"board serial", f.BoardSerial}, {"UUID", f.UUID}, {"node ID", f.NodeID}} {
		if fact.value != "" {
			parts = append(parts, fact.name+" "+fact.value)
		}
	}
	switch {
	case len(parts) > 0:
		return strings.Join(parts, ", ")
	case len(f.MACs) > 0:
		return "the MACs " + strings.Join(f.MACs, ", ")
	}
	return "no identity"
}

// NodeIDHint says how the file of a node gets the node ID that its Talos shows. It is "" if that is no remedy.
func NodeIDHint(n inventory.Node, shown identity.Facts) string {
	switch {
	case shown.NodeID == "" || shown.NodeID == n.NodeID || n.NamesHardware():
		return ""
	case n.NodeID == "":
		return fmt.Sprintf("it has no hardware identity: if this is %s, add `nodeID: %s` to %s", n.Name, shown.NodeID, n.File)
	}
	return fmt.Sprintf("fix ip in %s; or, if %s was recreated, set `nodeID: %s` there", n.File, n.Name, shown.NodeID)
}

// roleOf returns the role of a machine. Its own word is final. Without that, it is a control plane if
// any source says so.
func (o *Observer) roleOf(m *Machine) Role {
	if m.System == Configured && m.Running.Role != "" {
		return parseRole(m.Running.Role)
	}
	said := []Role{m.Role, o.PlannedRole(m.Node), parseRole(m.Known.Role)}
	if m.System == Unproven {
		said = append(said, parseRole(m.Running.Role))
	}
	for _, role := range []Role{ControlPlane, Worker} {
		if slices.Contains(said, role) {
			return role
		}
	}
	return UnknownRole
}

// PlannedRole returns what the inventory says that a node is, by its machine config or else by its label.
func (o *Observer) PlannedRole(n inventory.Node) Role {
	if n.GeneratesConfig() { // the config follows the label, so it is not rendered for this
		return parseRole(n.Labels[roleLabel])
	}
	config, has := o.Config(n)
	switch {
	case has && config.ControlPlane():
		return ControlPlane
	case has:
		return Worker
	}
	return parseRole(n.Labels[roleLabel])
}

// roles has the words for roles, without blanks, dashes and capitals.
var roles = map[string]Role{
	"controlplane": ControlPlane, "init": ControlPlane, "cp": ControlPlane, "master": ControlPlane, "worker": Worker,
}

var separators = strings.NewReplacer("-", "", "_", "", " ", "")

func parseRole(text string) Role { return roles[separators.Replace(strings.ToLower(text))] }
