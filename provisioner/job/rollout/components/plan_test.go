package components

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// images name every component of a control plane in one version.
func images(version string) map[talos.Component]talos.ComponentSpec {
	specs := map[talos.Component]talos.ComponentSpec{talos.Kubelet: {Image: "ghcr.io/siderolabs/kubelet:" + version}}
	for _, c := range controlPlaneComponents {
		specs[c] = talos.ComponentSpec{Image: "mirror.example.test:5000/" + string(c) + ":" + version}
	}
	return specs
}

// cluster is a survey of two control planes and a worker that are fit.
func cluster(version string) survey {
	s := survey{Survey: rollout.Survey{Etcd: verdict.Etcd{
		Members: []talos.Member{{ID: 1}, {ID: 2}},
		Status: map[string]verdict.EtcdStatus{
			"cp-1": {MemberStatus: talos.MemberStatus{MemberID: 1, Leader: 1}}, "cp-2": {MemberStatus: talos.MemberStatus{MemberID: 2, Leader: 1}},
		},
	}}}
	for _, name := range []string{"cp-1", "cp-2", "w-1"} {
		m := machine{specs: images(version)}
		m.Name, m.Host = name, name
		m.Running = talos.Running{Reached: true, Version: "v1.13.9", Role: rollout.ControlPlane, Stage: "running", Ready: true, BootID: "b"}
		m.Kubernetes = &workloads.KubernetesNode{Name: name, Kubelet: version, Ready: true}
		if name == "w-1" {
			m.Running.Role, m.specs = rollout.Worker, map[talos.Component]talos.ComponentSpec{talos.Kubelet: m.specs[talos.Kubelet]}
		}
		s.machines, s.Machines = append(s.machines, m), append(s.Machines, m.Machine)
	}
	return s
}

type fakeAPI struct {
	API
	kinds []kubernetes.DeprecatedKind
	err   error
}

func (f fakeAPI) Deprecated(context.Context) ([]kubernetes.DeprecatedKind, error) {
	return f.kinds, f.err
}

type fakeStore struct{ rollout.Store }

type fakeKubernetes struct{ rollout.Kubernetes }

type fakeTalos struct{ rollout.Talos }

type fakeNodes struct{ Nodes }

func runner(t *testing.T, target string, api fakeAPI, change func(*rollout.Options)) *Runner {
	t.Helper()
	to, err := release.ParseVersion(target)
	if err != nil {
		t.Fatal(err)
	}
	o := rollout.Options{
		Cluster: "prod", Target: to, Talos: fakeTalos{}, Store: fakeStore{}, Kubernetes: fakeKubernetes{},
		Members: func(context.Context) ([]rollout.Member, error) { return nil, nil },
	}
	if change != nil {
		change(&o)
	}
	r, err := New(Options{Options: o, Nodes: fakeNodes{}, API: api})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestTheVariantOfAKubeletIsKeptByAnUpgradeAndByItsHint(t *testing.T) {
	t.Parallel()
	const name = "ghcr.io/siderolabs/kubelet:"
	for _, variant := range []string{"-fat", "-slim"} {
		s, r := cluster("v1.35.2"), runner(t, "v1.36.3", fakeAPI{}, nil)
		runs := func(tag string) []finding.Finding {
			s.machines[2].specs[talos.Kubelet], s.machines[2].Kubernetes.Kubelet = talos.ComponentSpec{Image: name + tag}, tag
			return r.plan(s).Blocked()
		}
		if found := runs("v1.35.2-rc.1" + variant); len(found) != 1 || !strings.Contains(found[0].Hint, " "+name+"v1.35.2"+variant+" ") {
			t.Errorf("a pre-release is refused with %+v", found)
		}
		if found, next := runs("v1.35.2"+variant), s.machines[2].imageFor(talos.Kubelet, r.o.Target); found != nil || next != name+"v1.36.3"+variant {
			t.Errorf("it would get %s, and is refused with %+v", next, found)
		}
	}
}

func TestAWorkerWhoseTalosCannotFollowTheControlPlanesIsHeld(t *testing.T) {
	t.Parallel()
	for _, stops := range []bool{false, true} {
		s := cluster("v1.36.3")
		s.machines[2] = cluster("v1.34.1").machines[2]
		s.machines[2].Running.Version = "v1.11.6"
		p := runner(t, "v1.36.3", fakeAPI{}, func(o *rollout.Options) { o.Stops = stops }).plan(s)
		if len(p.Blocked()) > 0 || !p.Has(rollout.ActionHold) || p.Has(rollout.ActionUpgrade) {
			t.Errorf("stops %t: the plan has %+v", stops, p.Nodes)
		}
	}
}

func TestWhatSpeaksAgainstAnUpgradeOfKubernetes(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, target string
		change       func(*survey)
		api          fakeAPI
		code         finding.Code
		says         string
	}{
		{"several minor versions", "v1.37.0", func(s *survey) {
			for i := range s.machines {
				s.machines[i].Running.Version = "v1.14.1"
			}
		}, fakeAPI{}, finding.CodeKubernetesPath, "v1.35.2 -> v1.36.8 -> v1.37.0"},
		{"an older target", "v1.34.0", nil, fakeAPI{}, finding.CodeKubernetesDowngrade, "newer than v1.34.0"},
		{"an old Talos", "v1.36.3", func(s *survey) { s.machines[2].Running.Version = "v1.11.6" }, fakeAPI{}, finding.CodeTalosUnsupported, "1.36.3"},
		{"a node that does not tell", "v1.36.3", func(s *survey) { s.machines[2].err = errors.New("no role") }, fakeAPI{}, finding.CodeComponentsUnknown, "no role"},
		{"a dead node", "v1.36.3", func(s *survey) {
			s.machines[2].Running, s.machines[2].specs = talos.Running{Err: errors.New("no route")}, nil
			s.Machines[2] = s.machines[2].Machine
		}, fakeAPI{}, finding.CodeUnreachable, "no route"},
		{"an image without a version", "v1.36.3", func(s *survey) {
			s.machines[0].specs[talos.Scheduler] = talos.ComponentSpec{Image: "registry.k8s.io/kube-scheduler@sha256:ab"}
		}, fakeAPI{}, finding.CodeComponentImage, "@sha256:ab"},
		{"a kubelet that lags", "v1.36.3", func(s *survey) { s.machines[2].Kubernetes.Kubelet = "v1.32.1" }, fakeAPI{}, finding.CodeKubeletSkew, "v1.32.1"},
		{"a control plane that is left out", "v1.36.3", func(s *survey) {
			s.excluded, s.machines = s.machines[1:2], slices.Delete(slices.Clone(s.machines), 1, 2)
		}, fakeAPI{}, finding.CodeControlPlaneLeftOut, ""},
		{"a feature gate that is gone", "v1.36.3", func(s *survey) {
			s.machines[0].specs[talos.APIServer] = talos.ComponentSpec{Image: "a/b:v1.35.2", Args: []string{"kube-apiserver", "--feature-gates=HonorPVReclaimPolicy=true,Other=true"}}
		}, fakeAPI{}, finding.CodeObsolete, "--feature-gates=HonorPVReclaimPolicy=true"},
		{"a kind that is gone", "v1.36.3", nil, fakeAPI{kinds: []kubernetes.DeprecatedKind{{Name: "old.v1beta1.example", RemovedIn: "1.36"}, {Name: "later.v1.example", RemovedIn: "1.37"}}}, finding.CodeObsolete, "old.v1beta1.example"},
		{"metrics that are not told", "v1.36.3", nil, fakeAPI{err: errors.New("forbidden")}, finding.CodeObsoleteUnknown, "forbidden"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := cluster("v1.35.2")
			if tt.change != nil {
				tt.change(&s)
			}
			r := runner(t, tt.target, tt.api, nil)
			p := r.plan(s)
			var codes []string
			for _, f := range append(p.Blocked(), r.removedKinds(t.Context())...) {
				codes = append(codes, string(f.Code))
				if f.Code == tt.code && !strings.Contains(f.Text, tt.says) {
					t.Errorf("%q lacks %q", f.Text, tt.says)
				}
			}
			if got := slices.Compact(codes); !slices.Equal(got, []string{string(tt.code)}) {
				t.Errorf("found %q, want %s alone", got, tt.code)
			}
		})
	}
}

// The next turn follows from what the nodes run: a run that was killed goes on where it was.
func TestTheNextTurnIsThatOfTheFirstComponentThatLags(t *testing.T) {
	t.Parallel()
	s := cluster("v1.35.2")
	s.machines[2].Running.Version = "v1.14.1"
	r := runner(t, "v1.37.0", fakeAPI{}, func(o *rollout.Options) { o.Stops = true })
	var turns []string
	for range 40 {
		next := r.plan(s).tasks[0].Record
		c := talos.Component(next.Component)
		if c == bootstrapManifests {
			break
		}
		turns = append(turns, next.Component+" "+next.Target.String()+" "+next.Node)
		m := s.machines[slices.IndexFunc(s.machines, func(m machine) bool { return m.Name == next.Node })]
		m.specs[c] = talos.ComponentSpec{Image: imageOf(m.specs[c].Image, next.Target)}
		if c == talos.Kubelet {
			m.Kubernetes.Kubelet = next.Target.String()
		}
	}
	want := make([]string, 0, 2*(2*len(controlPlaneComponents)+3))
	for _, stop := range []string{"v1.36.8", "v1.37.0"} {
		for _, c := range controlPlaneComponents {
			want = append(want, string(c)+" "+stop+" cp-1", string(c)+" "+stop+" cp-2")
		}
		want = append(want, "kubelet "+stop+" cp-1", "kubelet "+stop+" cp-2", "kubelet "+stop+" w-1")
	}
	if diff := cmp.Diff(want, turns); diff != "" {
		t.Errorf("turns (-want +got):\n%s", diff)
	}
	if got := s.machines[0].specs[talos.APIServer].Image; got != "mirror.example.test:5000/kube-apiserver:v1.37.0" {
		t.Errorf("the image is %s: its registry is lost", got)
	}
}

// Package rollout explains this code if Talos is newer than the library.
func TestATalosWhoseConfigCannotBeParsedIsStillReportedAsUnsupported(t *testing.T) {
	t.Parallel()
	s := cluster("v1.35.2")
	for i := range s.machines {
		s.machines[i].Running.Version, s.machines[i].specs, s.machines[i].err = "v1.99.0", nil, errors.New("unknown document")
	}
	found := runner(t, "v1.36.3", fakeAPI{}, nil).plan(s).Blocked()
	if !slices.ContainsFunc(found, func(f finding.Finding) bool { return f.Code == finding.CodeTalosUnsupported }) {
		t.Error(found)
	}
}
