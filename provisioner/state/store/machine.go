package store

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// Machine contains what protects a machine, whatever its name in the inventory is (I11). A node of
// the inventory is a name that points to it.
type Machine struct {
	ID string `json:"id"`
	// Cluster and Node are its last name.
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	// BMC is the address of its BMC, as inventory.BMC.Key returns it, or "".
	BMC string `json:"bmc,omitempty"`
	// IP is the ip that the inventory gave it, or "". It tells apart the boards of a chassis that have only its serial.
	IP string `json:"ip,omitempty"`
	// Facts are the last report of its BMC. Before the first one, they are the values of the
	// inventory.
	Facts identity.Facts `json:"facts,omitzero"`
	// ConfiguredBy is the run that gave the machine its config, or found it with one. It is empty
	// after the machine was seen in maintenance (I2).
	ConfiguredBy string `json:"configuredBy,omitempty"`
	// WasInstalled stays true when ConfiguredBy is cleared, because the machine's other disks may keep its cluster's data.
	WasInstalled bool `json:"wasInstalled,omitempty"`
	// Installing is nil if the machine has been Ready, or if its past is unknown.
	Installing *record.Installing `json:"installing,omitempty"`
	// Boot is the last boot of its installation that a job has seen.
	Boot record.LastBoot `json:"boot,omitzero"`
	// Layout is empty if its installation's volumes have never been read.
	Layout record.Layout `json:"layout,omitzero"`
	// Wiped is when a job last wiped its system disk. Kubernetes may still list the replicas that it had before.
	Wiped time.Time `json:"wiped,omitzero"`
	// Address and Role are where its installation last answered, and as what. They may be empty.
	Address string `json:"address,omitempty"`
	Role    string `json:"role,omitempty"`
	// Seen is when a run last worked on the machine. If two machines have the same BMC, the newer
	// one is there.
	Seen time.Time `json:"seen,omitzero"`
	// LastPowerOn is when this program last powered the machine on (I7).
	LastPowerOn time.Time `json:"lastPowerOn,omitzero"`
	// Removed is when the machine was taken out of its cluster, if no run has installed it since.
	Removed time.Time `json:"removed,omitzero"`
	// Left is the last record of the machine, if another machine has its name by now.
	Left *Node `json:"left,omitempty"`
}

// NodeID returns the last name of the machine as cluster/name.
func (m Machine) NodeID() string { return m.Cluster + "/" + m.Node }

// IdentifiesCluster is false for a worker, which may move to another cluster, and for a machine that was removed from its own.
func (m Machine) IdentifiesCluster() bool { return m.Role != "worker" && m.Removed.IsZero() }

// machineIDLength is the length of an ID in hex digits.
const machineIDLength = 16

// namedMachine returns the ID of a machine for which an older schema only has the name of its node.
func namedMachine(cluster, node string) string {
	sum := sha256.Sum256(nodeKey(cluster, node))
	return hex.EncodeToString(sum[:])[:machineIDLength]
}

// machineOf returns the machine for a node's record from schema 3.
func machineOf(n Node) Machine {
	return Machine{
		ID: namedMachine(n.Cluster, n.Name), Cluster: n.Cluster, Node: n.Name,
		Facts: n.Facts, ConfiguredBy: n.ConfiguredBy, LastPowerOn: n.LastPowerOn,
	}
}

// Machines returns all known machines by ID. If a state with an older schema is opened for reading,
// they are derived from its nodes.
func (s *Store) Machines() ([]Machine, error) {
	machines, err := listJSON[Machine](s.db, bucketMachines, nil)
	if err != nil {
		return nil, fmt.Errorf("read the machines of the state %s: %w", s.path, err)
	}
	if len(machines) > 0 {
		return machines, nil
	}
	nodes, err := s.Nodes("")
	for _, n := range nodes {
		if n.Machine == "" { // else the record is of this schema, and nothing was to be learnt of its machine
			machines = append(machines, machineOf(n))
		}
	}
	return machines, err
}

// SaveMachines writes machines. Each replaces its previous record. Many machines need several
// transactions, so after an error, the first ones may have been written.
func (s *Store) SaveMachines(machines ...Machine) error {
	for some := range slices.Chunk(machines, s.db.capacity()) {
		err := s.db.batch(func(tx writer) error {
			for _, m := range some {
				if err := putJSON(tx, bucketMachines, []byte(m.ID), m); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("write %d machines to the state %s: %w", len(machines), s.path, err)
		}
	}
	return nil
}

// NoteLayout changes nothing else in the record of an installed machine, so a job may write that record at the same time.
func (s *Store) NoteLayout(id string, layout record.Layout) error {
	err := s.db.batch(func(tx writer) error {
		var m Machine
		if _, err := getJSON(tx, bucketMachines, []byte(id), &m); err != nil || m.ConfiguredBy == "" {
			return err
		}

		m.Layout = layout

		return putJSON(tx, bucketMachines, []byte(id), m)
	})
	if err != nil {
		return fmt.Errorf("write the volumes of a machine to the state %s: %w", s.path, err)
	}

	return nil
}

// IsWritable is false if there is no state, or if it was opened to be read only.
func (s *Store) IsWritable() bool {
	return s.db.batch(func(writer) error { return nil }) == nil
}

// migratedMachine returns the machine for a node's record from schema 3 as key and value. It
// returns none for a record that cannot be read. Check reports such a record, and the others are
// kept.
func migratedMachine(record []byte) (key, value []byte) {
	var n Node
	if err := json.Unmarshal(record, &n); err != nil {
		return nil, nil
	}
	m := machineOf(n)
	value, err := json.Marshal(m)
	if err != nil {
		return nil, nil
	}
	return []byte(m.ID), value
}
