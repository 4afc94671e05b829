// Package identity decides which node a machine is. It compares what the inventory, the BMC, the
// firmware and Talos report about it. It does no I/O.
package identity

// Facts are what one source reports about a machine. Empty fields are not known. Values are stored
// as they were reported, and normalised for comparisons.
type Facts struct {
	// Serial is the system serial (SMBIOS type 1, iPXE ${serial}). The boards of one chassis may
	// share it. In the inventory, it may be any serial of the machine, including that of the board.
	Serial string `json:"serial,omitempty"`
	// BoardSerial is the serial of the motherboard (SMBIOS type 2, iPXE ${board-serial}).
	BoardSerial string `json:"boardSerial,omitempty"`
	// ChassisSerial is the serial of the chassis (SMBIOS type 3).
	ChassisSerial string `json:"chassisSerial,omitempty"`
	// UUID is the SMBIOS type 1 UUID in either byte order.
	UUID string `json:"uuid,omitempty"`
	// GUID is what a BMC shows by IPMI. It is often the UUID, but not always. So it identifies a machine
	// like a UUID, but contradicts only another GUID.
	GUID string `json:"guid,omitempty"`
	// MACs are the addresses of the host's network cards, and not of the BMC, in any notation.
	MACs []string `json:"macs,omitempty"`
	// NodeID is the ID that Talos keeps in its STATE volume. It names an installation and not a machine,
	// so it only counts where there is no other value.
	NodeID string `json:"nodeID,omitempty"`
}

// Empty reports whether there is no value at all, not even a placeholder.
func (f Facts) Empty() bool {
	return f.Serial == "" && f.BoardSerial == "" && f.ChassisSerial == "" && f.UUID == "" && f.GUID == "" && len(f.MACs) == 0 && f.NodeID == ""
}

// HasHardware reports whether there is a usable serial, UUID or MAC.
func (f Facts) HasHardware() bool { return len(hardwareClaims(f)) > 0 }

// Candidate is a node with everything that is known about its machine: the facts of the inventory
// first, and then those of its BMC.
type Candidate struct {
	Name  string
	Facts []Facts
}

// Key is the kind of value that decided.
type Key string

// The keys, strongest first.
const (
	KeyBoardSerial   Key = "board serial"
	KeyUUID          Key = "UUID"
	KeyMAC           Key = "MAC"
	KeySerial        Key = "serial"
	KeyChassisSerial Key = "chassis serial"
	KeyNodeID        Key = "node ID"
)

// OfOneNode reports whether a value of this kind proves which node a machine is. The boards of a chassis
// share the other kinds.
func (k Key) OfOneNode() bool {
	return k == KeyBoardSerial || k == KeyUUID || k == KeyMAC || k == KeyNodeID
}

// Outcome is the kind of a verdict.
type Outcome int

// The outcomes.
const (
	Nobody Outcome = iota
	Match
	Conflict
)

// Verdict is the answer to "which node is this machine?".
type Verdict struct {
	Outcome Outcome
	// Name is the matching node if Outcome is Match.
	Name string
	// Names are the nodes in conflict, sorted, if Outcome is Conflict.
	Names []string
	// Key and Value are the value that matched, or the one in conflict.
	Key   Key
	Value string
	// Reason is a sentence that says what to do.
	Reason string
	// Open means that several nodes share the value in conflict. Another fact about the machine may
	// solve it.
	Open bool
}
