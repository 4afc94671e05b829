package pending

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// registrations does for labels and taints what fingerprints does for other keys.
var registrations = memo.Table[compare.Registration]{Keep: 5 * time.Minute, Size: 4096}

func (n Node) registration(path string) compare.Registration {
	r, _ := registrations.Get(memo.KeyOf(n.Active.Digest(), path), func() (compare.Registration, error) { return compare.RegistrationOf(n.Active, path), nil })
	return r
}

// addMarks returns the Marks of an entry together with the active ones, which are about to be replaced.
func (n Node) addMarks(e Entry) string { return joinMarks(e, n.registration(e.Path).Fingerprints()) }

func joinMarks(e Entry, more []string) string {
	all := append(strings.Fields(e.Marks), more...)
	slices.Sort(all)
	return strings.Join(slices.Compact(all), " ")
}

// renewRegistration gives an entry the present form of those fingerprints whose values can still be found.
func (n Node) renewRegistration(e Entry) Entry {
	r := n.registration(e.Path)
	if r.HasFingerprint(e.Was) {
		e.Was = r.Fingerprint()
	}
	if _, object := n.object(); object != nil {
		e.Marks = joinMarks(e, r.ObsoleteFingerprints(*object, strings.Fields(e.Marks)))
	}
	return e
}

func (n Node) object() (name string, object *compare.NodeObject) {
	if name = cmp.Or(n.Running.Kubernetes.Name, n.Running.Hostname); n.Object != nil {
		object = n.Object(name)
	}
	return name, object
}

// registrationNeeds says what brings the Node in line with a key, or "" if it is. After a revert, only what was set by
// hand in the meantime is left to remove.
func (n Node) registrationNeeds(e Entry) string {
	r := n.registration(e.Path)
	name, object := n.object()
	reverted, seen := r.HasFingerprint(e.Was), *cmp.Or(object, &compare.NodeObject{})
	var set []compare.Mark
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
func (b Book) ComingRegistrations(n Node) (coming []compare.Pending) {
	keys := slices.DeleteFunc(slices.Clone(n.Drift.Keys), func(k compare.Key) bool { return k.Effect != compare.EffectRegistration })
	if len(keys) == 0 {
		return nil
	}
	after := Book{Installation(n.Running): b.with(n, keys, "")}
	n.Active = n.Drift.Whole
	return slices.DeleteFunc(after.Of(n), func(p compare.Pending) bool {
		return !slices.ContainsFunc(keys, func(k compare.Key) bool {
			return k.Effect == p.Effect && strings.HasPrefix(k.Path+".", p.Path+".")
		})
	})
}
