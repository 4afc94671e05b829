package fleet

// Connections are those that a machine has accepted.
type Connections struct{ Talos, BMC int }

// Connections returns how many the machine has accepted so far, in all of its boots.
func (m *Machine) Connections() Connections {
	return Connections{Talos: m.firewall.Connections(), BMC: m.bmc.Connections()}
}
