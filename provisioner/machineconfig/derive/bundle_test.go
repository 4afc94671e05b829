package derive_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// The stages of a stagedSite.
const beforeRotation, inAccept, inUse, inDrop, afterRotation = 0, 1, 2, 3, 4

// stagedSite has the control planes n1 and n2 and the worker n3, and the bundle of each stage of one rotation.
type stagedSite struct {
	configtest.Site
	t      *testing.T
	stages []*rotation.Bundle
}

func newStagedSite(t *testing.T, contract string, more map[string]string, names ...string) stagedSite {
	t.Helper()
	s := stagedSite{t: t, Site: configtest.Generating(t, "v1.14.1", contract, more)}
	configtest.Write(t, filepath.Join(s.Dir, "nodes/k8s/n2.yaml"), "labels: {role: controlplane}\n")
	configtest.Write(t, filepath.Join(s.Dir, "nodes/k8s/n3.yaml"), "labels: {role: worker}\n")
	first, err := s.Source.Bundle(s.Nodes(t)[0])
	if err != nil {
		t.Fatal(err)
	}
	b, err := first.Begin(names, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for s.stages = []*rotation.Bundle{first, b}; b.Rotation != nil; s.stages = append(s.stages, b) {
		b = b.Next(time.Now())
	}
	return s
}

func (s stagedSite) store(b *rotation.Bundle) {
	s.t.Helper()
	text, err := b.Marshal()
	if err != nil {
		s.t.Fatal(err)
	}
	configtest.Write(s.t, filepath.Join(s.Dir, "secrets.yaml"), string(text))
}

// rendered returns a node with its config for a bundle, and leaves that bundle in the inventory.
func (s stagedSite) rendered(node int, b *rotation.Bundle) derive.RunningNode {
	s.t.Helper()
	s.store(b)
	n := s.Nodes(s.t)[node]
	c, _, err := s.Source.Read(n)
	if err != nil {
		s.t.Fatal(err)
	}
	return derive.RunningNode{Node: n, Config: c}
}

// importFrom imports into the first bundle what the control planes run with some others.
func (s stagedSite) importFrom(first, second *rotation.Bundle) ([]derive.RunningNode, *rotation.Bundle, []string, error) {
	running := []derive.RunningNode{s.rendered(0, first), s.rendered(1, second)}
	s.store(s.stages[beforeRotation])
	b, changed, err := derive.ImportSecrets(s.Source, running, time.Now())
	return running, b, changed, err
}

func TestImportedSecretsRenderWhatTheControlPlanesRun(t *testing.T) {
	t.Parallel()
	const withoutIdentity = "cluster: {id: {$patch: delete}, secret: {$patch: delete}}\n"
	for name, c := range map[string]struct{ contract, patch string }{
		"v1alpha1": {"v1.13", "{}"}, "documents": {"v1.14", "{}"}, "no cluster ID": {"v1.13", withoutIdentity},
		"a patch has the token": {"v1.13", "machine: {token: abcdef.0123456789abcdef}"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			want := []string{rotation.TalosCA, rotation.KubernetesCA, rotation.BootstrapToken}
			s := newStagedSite(t, c.contract, map[string]string{"p.yaml": c.patch, "defaults": "configPatches: [../../p.yaml]\n"}, want...)
			if _, _, changed, err := s.importFrom(s.stages[beforeRotation], s.stages[beforeRotation]); err != nil || changed != nil {
				t.Fatalf("without a rotation, %q change: %v", changed, err)
			}
			running, b, changed, err := s.importFrom(s.stages[afterRotation], s.stages[afterRotation])
			if err != nil || !slices.Equal(changed, want) || b.Retired[0].TalosCA != s.stages[beforeRotation].Value(rotation.TalosCA).Crt {
				t.Fatalf("%q change: %v", changed, err)
			}
			if drift, err := compare.Configs(running[0].Config, s.rendered(0, b).Config); err != nil || drift.Keys != nil {
				t.Errorf("%v still differ: %v", drift.Keys, err)
			}
		})
	}
}

func TestSecretsAreOnlyImportedFromTheSameClusterAtRest(t *testing.T) {
	t.Parallel()
	for _, contract := range []string{"v1.13", "v1.14"} {
		for _, ca := range []string{rotation.TalosCA, rotation.KubernetesCA} {
			s := newStagedSite(t, contract, nil, ca)
			foreign := &rotation.Bundle{Bundle: *s.stages[afterRotation].With(nil, nil)}
			foreign.Cluster.ID = "b3RoZXI="
			for _, c := range []struct {
				first, second *rotation.Bundle
				remedy        string
			}{
				{s.stages[afterRotation], foreign, "another cluster"},
				{s.stages[inAccept], s.stages[beforeRotation], "`provision config apply --cluster k8s --allow-breaking trust`"},
				{s.stages[inUse], s.stages[inAccept], "disagree"},
				{s.stages[inDrop], s.stages[inUse], "remove the old CA from acceptedCAs"},
			} {
				if _, b, _, err := s.importFrom(c.first, c.second); b != nil || err == nil || !strings.Contains(err.Error(), c.remedy) {
					t.Errorf("%s of %s: got %v, want %q", ca, contract, err, c.remedy)
				}
			}
		}
	}
}

func TestI12ANodeJoinsControlPlanesThatAreAtMostOnePassAway(t *testing.T) {
	t.Parallel()
	const controlPlane, worker = 1, 2
	for _, contract := range []string{"v1.13", "v1.14"} {
		s := newStagedSite(t, contract, nil, rotation.KubernetesCA, rotation.TrustdToken)
		for _, c := range []struct {
			node, gets, cluster int
			obstacle            string
			rotated             bool
		}{
			{worker, inAccept, inAccept, "", false},
			{worker, inUse, inUse, "", false},
			{worker, inDrop, inUse, "", false},
			{worker, afterRotation, afterRotation, "", false},
			{worker, inAccept, beforeRotation, "trustd token", false},
			{worker, inUse, inAccept, "Kubernetes CA", false}, // it drops the old one a pass early
			{worker, beforeRotation, afterRotation, "Kubernetes CA", true},
			{controlPlane, inAccept, beforeRotation, "", false},
			{controlPlane, inUse, inAccept, "", false},
			{controlPlane, inUse, beforeRotation, "Kubernetes CA", false},
			{controlPlane, afterRotation, beforeRotation, "Kubernetes CA", false},
			{controlPlane, beforeRotation, afterRotation, "Kubernetes CA", true},
		} {
			running, joining := s.rendered(0, s.stages[c.cluster]).Config, s.rendered(c.node, s.stages[c.gets]).Config
			if obstacle, rotated := compare.JoinObstacle(joining, running), compare.RotatedSince(running, joining); obstacle != c.obstacle || rotated != c.rotated {
				t.Errorf("%s: %+v: got %q, rotated: %t", contract, c, obstacle, rotated)
			}
		}
	}
}

func TestATalosconfigOfAFormerCAIsReplacedByTheBundle(t *testing.T) {
	t.Parallel()
	s := newStagedSite(t, "v1.13", map[string]string{"defaults": "talosconfig: ../../talosconfig\n"}, rotation.TalosCA)
	other := newStagedSite(t, "v1.13", nil, rotation.TalosCA).stages[afterRotation]
	config := &clientconfig.Config{Context: "other", Contexts: map[string]*clientconfig.Context{"other": {}, "k8s": {}}}
	for name, b := range map[string]*rotation.Bundle{"other": other, "k8s": s.stages[beforeRotation]} {
		if err := b.RenewContext(config.Contexts[name], time.Now().AddDate(-2, 0, 0)); err != nil { // so it has expired, too
			t.Fatal(err)
		}
	}
	if err := config.Save(filepath.Join(s.Dir, "talosconfig")); err != nil {
		t.Fatal(err)
	}
	for stage := inAccept; stage <= afterRotation; stage++ {
		r := s.rendered(0, s.stages[stage])
		if access, err := s.Source.Access(r.Node); err != nil || access.Authority != r.Config.Authority() {
			t.Errorf("stage %d: the access is %v: %v", stage, access, err)
		}
		findings := s.Check(t)
		warns := slices.ContainsFunc(findings, func(f inventory.Finding) bool {
			return f.Rule == inventory.RuleConfigClient && strings.Contains(f.Hint, "`provision cluster rotate k8s --from-cluster`")
		})
		if findings.HasErrors() || warns != (stage == afterRotation) {
			t.Errorf("stage %d:\n%s", stage, findings)
		}
	}
	s.store(&rotation.Bundle{Bundle: s.stages[afterRotation].Bundle})
	if !s.Check(t).HasErrors() {
		t.Error("a talosconfig of an unknown CA is accepted")
	}
}
