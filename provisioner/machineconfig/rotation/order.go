package rotation

import (
	"fmt"
	"maps"
	"slices"
)

// Member is a node of a cluster in a config rollout.
type Member struct {
	Name         string
	ControlPlane bool
	// Now is what it holds, and Next what the rollout gives it.
	Now, Next Holdings
}

// Order decides whether the workers of a rollout must go before the control planes. It returns an error that names the missing
// step if, in both orders, a node would meet an issuer that it does not accept.
//
// Control planes go first if they can: a worker gets its Talos certificate and the CAs that it accepts from their trustd, with
// their token (controllers/secrets/api.go). unissued is true if a Kubernetes CA that is dropped has never signed anything.
func Order(members []Member, unissued bool) (workersFirst bool, err error) {
	err = simulate(members, true)
	if (err != nil || !unissued && locksOutKubelets(members)) && simulate(members, false) == nil {
		return true, nil
	}
	return false, err
}

// locksOutKubelets reports whether a control plane drops a Kubernetes CA from which a worker may still have its client certificate.
func locksOutKubelets(members []Member) bool {
	return slices.ContainsFunc(members, func(cp Member) bool {
		dropped := cp.Now[KubernetesCA].Without(cp.Next[KubernetesCA])
		return cp.ControlPlane && slices.ContainsFunc(members, func(w Member) bool {
			return !w.ControlPlane && slices.ContainsFunc(dropped, w.Now[KubernetesCA].Accepts)
		})
	})
}

// simulate checks what each group can meet while it changes. The order within a group is open, so each of its nodes must get on
// with both configs of the others.
func simulate(members []Member, controlPlanesFirst bool) error {
	for _, s := range Secrets {
		if s.Token || s.Refusal != "" {
			continue
		}
		before, after := issuers(members, s.Name)
		for _, m := range members {
			now, next := m.Now[s.Name], m.Next[s.Name]
			if len(now.Accepted) == 0 {
				continue
			}
			for _, id := range slices.Sorted(maps.Keys(after)) {
				meetsEarly := before[id] == "" && (m.ControlPlane || controlPlanesFirst)
				if meetsEarly && !now.Accepts(id) || !next.Accepts(id) && (before[id] == "" || now.Accepts(id)) {
					return fmt.Errorf("%s would issue with a %s that %s does not accept: first roll out a config in which every node accepts it", after[id], s.Title, m.Name)
				}
			}
			for _, id := range slices.Sorted(maps.Keys(before)) {
				if now.Accepts(id) && !next.Accepts(id) && (m.ControlPlane || !controlPlanesFirst) {
					return fmt.Errorf("%s would stop accepting the %s with which %s still issues: first roll out a config in which the new one issues and the old one is accepted", m.Name, s.Title, before[id])
				}
			}
		}
	}
	return nil
}

// Switches reports whether the control planes issue with different values of a secret, before or during a rollout.
func Switches(members []Member, name string) bool {
	all, after := issuers(members, name)
	maps.Copy(all, after)
	return len(all) > 1
}

// issuers returns a control plane for each value that issues before and after the rollout.
func issuers(members []Member, name string) (before, after map[string]string) {
	before, after = map[string]string{}, map[string]string{}
	for _, m := range slices.Backward(members) {
		before[m.Now[name].Issuer], after[m.Next[name].Issuer] = m.Name, m.Name
	}
	delete(before, "")
	delete(after, "")
	return before, after
}
