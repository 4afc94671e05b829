package clusters_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// site has the clusters prod and green with their records. Machines whose names begin with w are workers.
type site struct {
	t     *testing.T
	state *store.Store
	ids   map[string]string // by the first name of the cluster
}

// layout has the machines of each cluster, and after a colon its secrets, CA, endpoint and first CA, such as "a1 a2: s ca e".
type layout map[string]string

var original = layout{"prod": "a1 a2 a3 w1 w2 w3 w4: s1 ca1 e1", "green": "b1: s2 ca2 e2"}

func must[T any](t *testing.T) func(T, error) T {
	t.Helper()
	return func(value T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func emptySite(t *testing.T) *site {
	t.Helper()
	state := must[*store.Store](t)(store.Open(filepath.Join(t.TempDir(), "state.db")))
	t.Cleanup(func() { _ = state.Close() })
	return &site{t: t, state: state, ids: map[string]string{}}
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := emptySite(t)
	registry := s.with(original)
	for _, n := range registry.Nodes {
		m := store.Machine{ID: n.Name, Cluster: n.Cluster, Node: n.Name, Role: "controlplane", Facts: identity.Facts{BoardSerial: n.BoardSerial}}
		if strings.HasPrefix(n.Name, "w") {
			m.Role = "worker"
		}
		if err := s.state.SaveMachines(m); err != nil {
			t.Fatal(err)
		}
	}
	for name := range original {
		s.ids[name] = must[record.Cluster](t)(registry.NoteEtcd(name)).ID
	}
	return s
}

func (s *site) with(l layout) clusters.Registry {
	r := clusters.Registry{State: s.state, Identity: func(nodes []inventory.Node) record.Identity {
		if len(nodes) == 0 {
			return record.Identity{}
		}
		_, text, _ := strings.Cut(l[nodes[0].Cluster], ":")
		values := append(strings.Fields(text), "", "", "", "")
		return record.Identity{Secrets: strings.Trim(values[0], "?"), CA: values[1], Endpoint: values[2], FirstCA: values[3]}
	}}
	for cluster, text := range l {
		names, _, _ := strings.Cut(text, ":")
		for name := range strings.FieldsSeq(names) {
			r.Nodes = append(r.Nodes, inventory.Node{Cluster: cluster, Name: name, BoardSerial: "BOARD-" + name})
		}
	}
	return r
}

// origin returns the first name of the cluster with an ID, or "new".
func (s *site) origin(id string) string {
	for name, known := range s.ids {
		if known == id {
			return name
		}
	}
	return "new"
}

func TestI22AClusterKeepsItsIDAndNoOtherGetsIt(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		now  layout
		want map[string]string
	}{
		"renamed":                        {layout{"old": original["prod"]}, map[string]string{"old": "prod"}},
		"swapped":                        {layout{"green": original["prod"], "prod": original["green"]}, map[string]string{"green": "prod", "prod": "green"}},
		"renamed, secrets unreadable":    {layout{"old": "a1 a2 a3"}, map[string]string{"old": "prod"}},
		"CA rotated, endpoint changed":   {layout{"prod": "a1 a2 a3: s1 ca9 e9"}, map[string]string{"prod": "prod"}},
		"CA rotated, only a talosconfig": {layout{"prod": "a1 a2 a3: ? ca9"}, map[string]string{"prod": "prod"}},
		"CA rotated, all else is new":    {layout{"next": "n1: ? ca9 e1 ca1"}, map[string]string{"next": "prod"}},
		"another rotated cluster":        {layout{"prod": "n1: ? ca9 e1 ca3"}, map[string]string{"prod": "new"}},
		"new hardware":                   {layout{"prod": "n1 n2 n3: s1 ca1 e1"}, map[string]string{"prod": "prod"}},
		"new hardware and a new name":    {layout{"next": "n1: s1 ca1 e1"}, map[string]string{"next": "prod"}},
		"a new cluster takes the name":   {layout{"prod": "n1: s3 ca3 e1"}, map[string]string{"prod": "new"}},
		"the same, with a talosconfig":   {layout{"prod": "n1: ? ca3"}, map[string]string{"prod": "new"}},
		"rebuilt with new secrets":       {layout{"prod": "a1 a2 a3: s3 ca3 e1"}, map[string]string{"prod": "new"}},
		"a copy of the secrets":          {layout{"prod": original["prod"], "copy": "n1: s1 ca1 e1"}, map[string]string{"prod": "prod", "copy": "new"}},
		"the workers keep the name":      {layout{"old": "a1: s1 ca1 e1", "prod": "n1 w1 w2 w3 w4"}, map[string]string{"old": "prod", "prod": "new"}},
		"a control plane moves":          {layout{"prod": "a1 a2", "next": "a3"}, map[string]string{"prod": "prod", "next": "new"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			registry, used := s.with(tt.now), map[string]bool{}
			for cluster, want := range tt.want {
				read := must[record.Cluster](t)(registry.Identify(cluster))
				if got := s.origin(read.ID); got != want || read.EtcdSince.IsZero() != (want == "new") || read.Name != cluster {
					t.Errorf("%s has the record of %s, want %s: %+v", cluster, got, want, read)
				}
				stored := must[record.Cluster](t)(registry.NoteEtcd(cluster))
				must[bool](t)(registry.Sync(cluster))
				if found := must[record.Cluster](t)(registry.Find(cluster)); s.origin(stored.ID) != want || found.ID != stored.ID || used[stored.ID] {
					t.Errorf("%s was stored as %s and is found as %s, want the record of %s", cluster, stored.ID, found.ID, want)
				}
				used[stored.ID] = true
			}
		})
	}
}

func TestWrongSecretsInTheInventoryDoNotCostAClusterItsRecord(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	mistaken := s.with(layout{"prod": "a1 a2 a3: s2 ca2 e1"})
	must[record.Cluster](t)(mistaken.Update("prod", func(*record.Cluster) {}))
	must[bool](t)(mistaken.Sync())
	if c := must[record.Cluster](t)(s.with(original).Identify("prod")); c.ID != s.ids["prod"] {
		t.Errorf("prod has the record of %s", s.origin(c.ID))
	}
}

func TestAStateThatWasLostArrivesAtTheSameID(t *testing.T) {
	t.Parallel()
	before, after := newSite(t), emptySite(t)
	if c := must[record.Cluster](t)(after.with(original).Identify("prod")); c.ID != before.ids["prod"] {
		t.Errorf("the ID is %s, and was %s", c.ID, before.ids["prod"])
	}
	if all := must[[]record.Cluster](t)(after.state.Clusters()); len(all) != 0 {
		t.Errorf("a read has stored %+v", all)
	}
}

func TestI22RolloutAndHistoryFollowARenameWhenNoJobIsActive(t *testing.T) {
	t.Parallel()
	type run struct{ Run, Cluster string }
	s := newSite(t)
	for name := range original {
		if err := s.state.SaveUpgradeRun(name, map[string]string{"run": "of " + name, "cluster": name}); err != nil {
			t.Fatal(err)
		}
		if err := s.state.SavePast(store.Past{ID: "of " + name, Cluster: name}); err != nil {
			t.Fatal(err)
		}
	}
	swapped := s.with(layout{"green": original["prod"], "prod": original["green"]})
	claim := must[*store.Claim](t)(s.state.Claim(t.Context(), []string{"prod/a1"}, "upgrade"))
	if done, stored := must[bool](t)(swapped.Sync()), must[string](t)(swapped.StoredName("green")); done || stored != "prod" {
		t.Errorf("during a job, the sync is done (%t), and green is stored as %q", done, stored)
	}
	if err := claim.Release(t.Context()); err != nil || !must[bool](t)(swapped.Sync()) {
		t.Fatalf("the sync is not done: %v", err)
	}
	for name, was := range map[string]string{"prod": "green", "green": "prod"} {
		var got run
		must[bool](t)(s.state.UpgradeRun(name, &got))
		history := must[[]store.Past](t)(s.state.History(name))
		if diff := cmp.Diff(run{"of " + was, name}, got); diff != "" || len(history) != 1 || history[0].ID != "of "+was {
			t.Errorf("%s has the history %+v, and the rollout (-want +got):\n%s", name, history, diff)
		}
		if c := must[record.Cluster](t)(swapped.Find(name)); !slices.Equal(c.FormerNames, []string{was}) {
			t.Errorf("%s was %v, want %s", name, c.FormerNames, was)
		}
	}
}

func TestADeletedClusterLeavesItsRolloutToNoOther(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	if err := s.state.SaveUpgradeRun("prod", map[string]string{"run": "of prod"}); err != nil {
		t.Fatal(err)
	}
	must[bool](t)(s.with(layout{"prod": original["green"]}).Sync())
	if must[bool](t)(s.state.UpgradeRun("prod", new(struct{}))) {
		t.Error("the new prod has the rollout of the old one")
	}
	back := s.with(layout{"prod": original["green"], "old": original["prod"]})
	if must[bool](t)(back.Sync()); !must[bool](t)(s.state.UpgradeRun("old", new(struct{}))) {
		t.Error("the old cluster has lost its rollout")
	}
}

func TestClustersWithoutKnownMachinesAreToldApartByTheirSecrets(t *testing.T) {
	t.Parallel()
	s := emptySite(t)
	for name := range original {
		s.ids[name] = must[record.Cluster](t)(s.with(original).NoteEtcd(name)).ID
	}
	swapped := s.with(layout{"green": original["prod"], "prod": original["green"]})
	for name, was := range map[string]string{"prod": "green", "green": "prod"} {
		if c := must[record.Cluster](t)(swapped.Identify(name)); s.origin(c.ID) != was {
			t.Errorf("%s has the record of %s, want %s", name, s.origin(c.ID), was)
		}
		must[bool](t)(swapped.Sync(name))
	}
}

func TestNoFileOfAnotherClusterIsRead(t *testing.T) {
	t.Parallel()
	registry := newSite(t).with(layout{"green": original["green"], "prod": "n1: s3 ca3", "next": "n2: s4 ca4"})
	identity := registry.Identity
	registry.Identity = func(nodes []inventory.Node) record.Identity {
		if name := nodes[0].Cluster; name != "green" {
			t.Errorf("the files of %s were read, which may run its programs", name)
		}
		return identity(nodes)
	}
	must[record.Cluster](t)(registry.Identify("green"))
	must[bool](t)(registry.Sync("green"))
	must[record.Cluster](t)(registry.Find("prod"))
}
