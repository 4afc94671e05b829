package derive

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// ImportSecrets returns the secrets bundle of some control planes with the secrets that they run, and the names of those that it
// has replaced. A secret that a patch supplies, or that the cluster does without, stays as the bundle has it. Errors contain no value (I9).
func ImportSecrets(s machineconfig.Source, controlPlanes []RunningNode, now time.Time) (_ *rotation.Bundle, changed []string, err error) {
	if len(controlPlanes) == 0 {
		return nil, nil, errors.New("no control plane was read, and only its config has the cluster's secrets")
	}
	all := make([]nodeSecrets, len(controlPlanes))
	for i, r := range controlPlanes {
		if all[i], err = readNodeSecrets(s, r); err != nil {
			return nil, nil, err
		}
	}
	first := all[0]
	// The remedy of each check assumes that all control planes have passed the ones before.
	for _, check := range []func(nodeSecrets) error{nodeSecrets.checkCluster, first.checkAgreement, nodeSecrets.checkFinished} {
		for _, n := range all {
			if err := check(n); err != nil {
				return nil, nil, err
			}
		}
	}
	names := first.rendered.Differing(first.running)
	patched, err := compare.OverriddenSecrets(first.wanted)
	if err != nil {
		return nil, nil, err
	}
	if i := slices.IndexFunc(names, func(name string) bool { return slices.Contains(patched, name) }); i >= 0 {
		return nil, nil, fmt.Errorf("a patch of %s replaces the %s of the bundle: remove it from the patch, and run the command again", first.Node.Name, titleOf(names[i]))
	}
	b := first.wanted.SourceBundle()
	next, changed := b.Replace(b.With(names, first.running), now)
	return next, changed, nil
}

// nodeSecrets are the secrets that a control plane runs, and those that the inventory renders for it.
type nodeSecrets struct {
	RunningNode
	wanted            machineconfig.Config
	running, rendered *rotation.Bundle
}

func readNodeSecrets(s machineconfig.Source, r RunningNode) (n nodeSecrets, err error) {
	n.RunningNode = r
	if n.wanted, _, err = s.Read(r.Node); err != nil {
		return n, err
	}
	if n.wanted.SourceBundle() == nil || !n.wanted.ControlPlane() {
		return n, fmt.Errorf("%s runs as a control plane, but the inventory does not generate that config for it: fix its role or its secretsBundle", r.Node.Name)
	}
	if n.running, err = r.extractBundle(); err == nil {
		n.rendered, err = RunningNode{r.Node, n.wanted}.extractBundle()
	}
	if err != nil {
		return n, fmt.Errorf("extract the cluster's secrets from %s: %w", r.Node.Name, err)
	}
	return n, nil
}

func (r RunningNode) extractBundle() (*rotation.Bundle, error) {
	data, _, err := r.clusterInputs()
	if err != nil {
		return nil, err
	}
	return machineconfig.ParseBundle("what its config has", data)
}

// checkCluster recognises a cluster without an ID by its etcd CA.
func (n nodeSecrets) checkCluster() error {
	id := n.wanted.ClusterFingerprint()
	if n.Config.ClusterFingerprint() != id || id == "" && slices.Contains(n.rendered.Differing(n.running), rotation.EtcdCA) {
		return fmt.Errorf("%s belongs to another cluster than the secrets bundle, because no rotation changes a cluster's ID: fix its address or its secretsBundle in the inventory", n.Node.Name)
	}
	return nil
}

// How to finish a rotation by hand. talosctl keeps no state, so a second run of rotate-ca would only add more CAs.
const (
	switchByHand = "give every node the new CA as its issuing one and keep the old one in acceptedCAs, then "
	dropByHand   = "remove the old CA from acceptedCAs on every node with `talosctl edit machineconfig`, and run the command again"
)

func (n nodeSecrets) checkAgreement(other nodeSecrets) error {
	names := n.running.Differing(other.running)
	if len(names) == 0 {
		return nil
	}
	remedy := "give them the same one with `talosctl edit machineconfig`, and run the command again"
	if slices.Contains(compare.APICAs, names[0]) {
		remedy = "if `talosctl rotate-ca` was interrupted, finish it: " + switchByHand + dropByHand
	}
	return fmt.Errorf("the control planes %s and %s disagree on the %s; %s", n.Node.Name, other.Node.Name, titleOf(names[0]), remedy)
}

// checkFinished finds a CA that is accepted besides the issuing one, unless the inventory accounts for it.
func (n nodeSecrets) checkFinished() error {
	has, errHas := n.Config.Holdings()
	wants, errWants := n.wanted.Holdings()
	if err := errors.Join(errHas, errWants); err != nil {
		return err
	}
	for _, name := range compare.APICAs {
		h, w := has[name], wants[name]
		isExtra := func(id string) bool {
			return id != h.Issuer && (id == w.Issuer || !w.Accepts(id) && !n.wanted.SourceBundle().Releases(name, id))
		}
		if !slices.ContainsFunc(h.Accepted, isExtra) {
			continue
		}
		remedy := "finish it: make sure that every node has the new CA as its issuing one, " + dropByHand
		if h.Issuer == w.Issuer {
			remedy = fmt.Sprintf("the new CA issues nothing yet, so take it back with `%s`, and rotate with `%s`",
				advice.ConfigApply.Of(n.Node.Cluster).With("--allow-breaking", "trust").String(), advice.Rotate.Of(n.Node.Cluster).String())
		}
		return fmt.Errorf("a rotation is half done, because %s accepts a second %s. If `provision cluster rotate` runs elsewhere, pull its commits. If `talosctl rotate-ca` was interrupted, %s",
			n.Node.Name, titleOf(name), remedy)
	}
	return nil
}

func titleOf(name string) string {
	s, _ := rotation.Find(name) // the names are those of the table
	return s.Title
}
