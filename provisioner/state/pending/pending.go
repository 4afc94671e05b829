// Package pending remembers the config keys that a node has got, but that have had no effect yet (I21).
//
// An entry is written before the config is sent, and says what was in effect then. Whether the key is pending follows
// from what the node runs now. So a kill, an undone trial, a revert, and an upgrade or a reinstallation by talosctl
// need no bookkeeping.
package pending

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/talos"
)

// needs has the effects that a stored config alone does not have. A reboot is part of the rollout.
var needs = map[compare.Effect]string{
	compare.EffectPods:         "new pods",
	compare.EffectRegistration: "its old labels or taints to be removed from the Node, which cannot be read",
	compare.EffectManifests:    "the manifests to be applied (provision config apply)",
	compare.EffectUpgrade:      "the next Talos upgrade",
	compare.EffectReinstall:    "a reinstallation",
}

// Entry is a key that a rollout has sent to a node. Its JSON is that of the API.
type Entry struct {
	Path   string         `json:"path"`
	Effect compare.Effect `json:"effect"`
	// Was is the fingerprint of the value that is in effect, or "" if that is unknown.
	Was string `json:"was,omitempty"`
	// Talos is the version and the schematic that ran.
	Talos string `json:"talos"`
	// Run is the last rollout that has changed the key.
	Run string `json:"run"`
	// Boot is the ID of the boot whose pods lack the value.
	Boot string `json:"boot,omitempty"`
	// Marks are the fingerprints of the labels and taints that the key has had, separated by spaces.
	Marks string `json:"marks,omitempty"`
	// Restarts are the workloads whose pods have not read a changed ConfigMap, separated by spaces.
	Restarts string `json:"restarts,omitempty"`
	// Link had MTU in that boot, before a config stated one for any link.
	Link string `json:"link,omitempty"`
	MTU  uint32 `json:"mtu,omitempty"`
}

// Node is what a node runs now.
type Node struct {
	Running talos.Running
	Active  machineconfig.Config
	// Cluster and Name are those of the inventory.
	Cluster, Name string
	// Drift is how Active differs from the inventory. It knows which values are confidential.
	Drift compare.Drift
	// Object returns a Node object by its name, or nil if it cannot be read. Only keys of the registration call it.
	Object func(name string) *compare.NodeObject
	// Restarted reports whether a restart is known to be done. It may be nil.
	Restarted func(workloads.Restart) bool
	// UnmanagedMTUs returns the MTUs that Talos does not set, by their links. Only the entries of links call it.
	UnmanagedMTUs func() (map[string]uint32, error)
}

// Installation identifies what runs on a machine under any name (I11), until it is installed anew. A container has no
// partitions. It is empty if the node has not said.
func Installation(r talos.Running) string {
	if r.Err != nil {
		return r.SystemVolume
	}
	return cmp.Or(r.SystemVolume, r.Facts.NodeID, r.Facts.UUID)
}

func (n Node) talos() string { return n.Running.Version + " " + n.Running.Schematic }

// fingerprints spares a rollout from parsing all configs again before each node.
var fingerprints = memo.Table[[]string]{Keep: 5 * time.Minute, Size: 8192}

func (n Node) fingerprints(path string) []string {
	sums, _ := fingerprints.Get(memo.KeyOf(n.Active.Digest(), path), func() ([]string, error) { return compare.Fingerprints(n.Active, path), nil })
	return sums
}

func (n Node) hasRebooted(e Entry) bool { return n.Running.BootID != "" && e.Boot != n.Running.BootID }

// awaits reports whether the effect of an entry is still to come.
func (n Node) awaits(e Entry) bool {
	switch r := n.Running; {
	case e.Link != "":
		return n.keepsMTU(e)
	case e.Restarts != "":
		return len(n.listRestartCommands(e)) > 0
	case e.Effect == compare.EffectRegistration:
		return n.registrationNeeds(e) != ""
	case e.Effect == compare.EffectUpgrade && r.Err == nil && e.Talos != n.talos(),
		e.Effect == compare.EffectPods && n.hasRebooted(e):
		return false
	}
	return !slices.Contains(n.fingerprints(e.Path), e.Was)
}

// remedy says what brings about the effect of an entry.
func (n Node) remedy(e Entry) string {
	if e.Link != "" {
		return "a reboot, because the kernel has kept that of a config which was rolled back (" + advice.Reboot.Of(n.Cluster, n.Name).String() + ")"
	}
	if e.Restarts != "" {
		return "new pods, which read the changed ConfigMap: `" + strings.Join(n.listRestartCommands(e), " && ") + "`"
	}
	if e.Effect == compare.EffectRegistration {
		return n.registrationNeeds(e)
	}
	if e.Effect == compare.EffectPods {
		return needs[e.Effect] + " (" + advice.Reboot.Of(n.Cluster).String() + ")"
	}
	return needs[e.Effect]
}

// Deferred returns the keys of a change that will be pending. Only control planes make manifests.
func (n Node) Deferred(keys []compare.Key) []compare.Key {
	keys = slices.Clone(keys)
	for i, k := range keys {
		if k.ChangesManifests() {
			keys[i].Effect = compare.EffectManifests
		}
	}
	return slices.DeleteFunc(keys, func(k compare.Key) bool {
		return needs[k.Effect] == "" || k.Effect == compare.EffectManifests && !n.Active.ControlPlane()
	})
}

// Book has the entries of each Installation.
type Book map[string][]Entry

// Of returns the pending keys of a node.
func (b Book) Of(n Node) (keys []compare.Pending) {
	for _, e := range b[Installation(n.Running)] {
		if n.awaits(e) {
			keys = append(keys, compare.Pending{Path: e.Path, Effect: e.Effect, Needs: n.remedy(e)})
		}
	}
	return keys
}

// OwesManifests reports whether a run must apply the manifests because of a node. That includes a run that takes a
// change back, because Talos may have created objects for it.
func (b Book) OwesManifests(n Node, run string) bool {
	return slices.ContainsFunc(b[Installation(n.Running)], func(e Entry) bool {
		return e.Effect == compare.EffectManifests && (e.Run == run || n.awaits(e))
	})
}

// HasBegun reports whether Ledger.Begin was called for a node, and End has not followed.
func (b Book) HasBegun(n Node, effect compare.Effect) bool {
	return slices.ContainsFunc(b[Installation(n.Running)], func(e Entry) bool { return e.Effect == effect && e.Was == "" })
}

// with returns the entries of a node that is about to get some keys. Of a key that changes twice, the first value stays in effect.
func (b Book) with(n Node, keys []compare.Key, run string) []Entry {
	entries := slices.DeleteFunc(slices.Clone(b[Installation(n.Running)]), func(e Entry) bool {
		if e.Link != "" {
			return n.hasRebooted(e)
		}
		return e.Run != run && !n.awaits(e)
	})
	for _, k := range keys {
		i := slices.IndexFunc(entries, func(e Entry) bool {
			return e.Effect == k.Effect && e.Restarts == "" && strings.HasPrefix(k.Path+".", e.Path+".")
		})
		if i < 0 {
			i, entries = len(entries), append(entries, n.newEntry(k))
		}
		if entries[i].Run = run; k.Effect == compare.EffectRegistration {
			entries[i].Marks = n.addMarks(entries[i])
		}
	}
	return entries
}

// beforeNewToken returns the entries of a node that is about to lose the key of some fingerprints. A reverted entry would be
// pending again, and a label that is left to remove would be forgotten.
func (n Node) beforeNewToken(entries []Entry) []Entry {
	for i, e := range entries {
		if e.Effect == compare.EffectRegistration {
			entries[i] = n.renewRegistration(e)
		} else if sums := n.fingerprints(e.Path); slices.Contains(sums, e.Was) {
			entries[i].Was = sums[0]
		}
	}
	return entries
}

// newEntry notes what is in effect before a key changes.
func (n Node) newEntry(k compare.Key) Entry {
	e := Entry{Path: k.Path, Effect: k.Effect, Was: n.fingerprints(k.Path)[0], Talos: n.talos()}
	if k.Effect == compare.EffectRegistration {
		e.Was = n.registration(k.Path).Fingerprint()
	}
	if k.Effect == compare.EffectPods {
		e.Boot = n.Running.BootID
	}
	return e
}
