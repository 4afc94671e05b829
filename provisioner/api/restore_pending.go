package api

import (
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/state/record"
)

// PendingRestores is what etcd restores have left to do.
type PendingRestores struct {
	Unfinished []UnfinishedRestore `json:"unfinished"`
	Stale      []StaleMachine      `json:"stale"`
}

// UnfinishedRestore is a restore that has changed its cluster, and has not ended.
type UnfinishedRestore struct {
	ID      string `json:"run"`
	Cluster string `json:"cluster"`
	// Active means that this daemon is running it.
	Active bool `json:"active"`
}

// StaleMachine may have etcd data from before a restore. It must stay off until it is wiped.
type StaleMachine struct {
	// Cluster and Node are empty if the inventory does not have the machine.
	Cluster string `json:"cluster,omitempty"`
	Node    string `json:"node,omitempty"`
	Machine string `json:"machine"`
	BMC     string `json:"bmc,omitempty"`
	// Restore is the run that it missed.
	Restore string    `json:"restore"`
	Since   time.Time `json:"since"`
}

func (m StaleMachine) member() record.StaleMember {
	return record.StaleMember{Machine: m.Machine, Node: m.Node, BMC: m.BMC, Restore: m.Restore, Since: m.Since}
}

// Text says what is wrong with the machine.
func (m StaleMachine) Text() string { return m.member().Text() }

// Remedy has the command that wipes it.
func (m StaleMachine) Remedy() string { return m.member().Remedy(m.Cluster, m.Node) }

// StaleOf returns the entry of a node, or nil.
func (p PendingRestores) StaleOf(cluster, node string) *StaleMachine {
	if i := slices.IndexFunc(p.Stale, func(m StaleMachine) bool { return m.Cluster == cluster && m.Node == node }); i >= 0 {
		return &p.Stale[i]
	}
	return nil
}

// StaleMembers returns the members in Stale in the form that a cluster's record has.
func (p PendingRestores) StaleMembers() (members []record.StaleMember) {
	for _, m := range p.Stale {
		members = append(members, m.member())
	}
	return members
}
