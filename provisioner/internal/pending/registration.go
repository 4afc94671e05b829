package pending

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// registrations does for labels and taints what fingerprints does for other keys.
var registrations = memo.Table[machineconfig.Registration]{Keep: 5 * time.Minute, Size: 4096}

func (n Node) registration(path string) machineconfig.Registration {
	r, _ := registrations.Get(memo.KeyOf(n.Active.Digest(), path), func() (machineconfig.Registration, error) { return n.Active.Registration(path), nil })
	return r
}

// addMarks returns the Marks of an entry together with the active ones, which are about to be replaced.
func (n Node) addMarks(e Entry) string {
	all := append(strings.Fields(e.Marks), n.registration(e.Path).Fingerprints()...)
	slices.Sort(all)
	return strings.Join(slices.Compact(all), " ")
}

// registrationNeeds says what brings the Node in line with a key, or "" if it is. After a revert, only what was set by
// hand in the meantime is left to remove.
func (n Node) registrationNeeds(e Entry) string {
	r, name := n.registration(e.Path), cmp.Or(n.Running.Kubernetes.Name, n.Running.Hostname)
	var object *machineconfig.NodeObject
	if n.Object != nil {
		object = n.Object(name)
	}
	reverted, seen := e.Was == r.Fingerprint(), *cmp.Or(object, &machineconfig.NodeObject{})
	var set []machineconfig.Mark
	if !reverted {
		set = r.Missing(seen)
	}
	switch remove := r.Obsolete(seen, strings.Fields(e.Marks)); {
	case len(set)+len(remove) > 0:
		return "`" + n.Drift.MarkCommand(name, set, remove) + "`"
	case object == nil && !reverted:
		return needs[e.Effect]
	}
	return ""
}

// ComingRegistrations returns the keys of the registration that will be pending once a node has the inventory's config.
func (b Book) ComingRegistrations(n Node) (coming []machineconfig.Pending) {
	keys := slices.DeleteFunc(slices.Clone(n.Drift.Keys), func(k machineconfig.Key) bool { return k.Effect != machineconfig.EffectRegistration })
	if len(keys) == 0 {
		return nil
	}
	after := Book{Installation(n.Running): b.with(n, keys, "")}
	n.Active = n.Drift.Whole
	return slices.DeleteFunc(after.Of(n), func(p machineconfig.Pending) bool {
		return !slices.ContainsFunc(keys, func(k machineconfig.Key) bool {
			return k.Effect == p.Effect && strings.HasPrefix(k.Path+".", p.Path+".")
		})
	})
}
