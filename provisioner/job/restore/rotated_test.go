package restore

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"golang.org/x/crypto/nacl/secretbox"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func newBundle(t *testing.T) *rotation.Bundle {
	t.Helper()
	b, err := secrets.NewBundle(secrets.NewFixedClock(time.Now()), config.TalosVersionCurrent, secrets.WithECDSAServiceAccountKey())
	must(t, err)
	return &rotation.Bundle{Bundle: *b}
}

// newSiteWithBundle has lost its quorum, and its state has no record. Its backups have the ID that the bundle gives.
func newSiteWithBundle(t *testing.T) *site {
	t.Helper()
	s := newSite(t)
	s.loseQuorum()
	for i := range s.tree.Nodes {
		n := &s.tree.Nodes[i]
		n.SecretsBundle, n.ClusterEndpoint = filepath.Join(s.folder, "secrets.yaml"), "https://192.0.2.9:6443"
		n.TalosVersion, n.VersionContract, n.KubernetesVersion, n.InstallDisk = "v1.14.0", "v1.14", "1.36.3", "/dev/sda"
	}
	s.store(newBundle(t))
	own, err := s.registry().Identify("prod")
	must(t, err)
	s.clusterID = own.ID
	return s
}

func (s *site) registry() clusters.Registry {
	return clusters.Registry{State: s.state, Folder: s.folder, Nodes: s.tree.Nodes}
}

// store writes a bundle, and gives it to the control planes.
func (s *site) store(b *rotation.Bundle) {
	data, err := b.Marshal()
	must(s.t, err)
	must(s.t, os.WriteFile(filepath.Join(s.folder, "secrets.yaml"), data, 0o600))
	s.secrets = b
}

// rotate stores the bundle after some passes. Three end a rotation.
func (s *site) rotate(passes int, names ...string) {
	time.Sleep(time.Hour)
	b, err := s.secrets.Begin(names, time.Now())
	must(s.t, err)
	for range passes {
		b = b.Next(time.Now())
	}
	s.store(b)
	time.Sleep(time.Hour)
}

func (s *site) rotateAll() {
	time.Sleep(time.Hour)
	b, _ := s.secrets.Replace(&newBundle(s.t).Bundle, time.Now())
	s.store(b)
}

// takenUnder returns a snapshot that has a Secret of each bundle, and the CA and bootstrap token of the last.
func takenUnder(data string, bundles ...*rotation.Bundle) []byte {
	content, revision := []byte(data+"\n"), uint64(0)
	add := func(key string, value []byte) {
		revision++
		content = protowire.AppendString(protowire.AppendTag(content, 1, protowire.BytesType), key)
		content = protowire.AppendVarint(protowire.AppendTag(content, 2, protowire.VarintType), 1)
		content = protowire.AppendVarint(protowire.AppendTag(content, 3, protowire.VarintType), revision)
		content = protowire.AppendBytes(protowire.AppendTag(content, 5, protowire.BytesType), value)
	}
	var accepted string // the API servers only add to it
	for i, b := range bundles {
		var nonce [24]byte
		_, _ = rand.Read(nonce[:])
		key, _ := base64.StdEncoding.DecodeString(b.Value(rotation.EncryptionKey).Key)
		name := fmt.Sprint("default/app-", i)
		if i == len(bundles)-1 {
			name = "kube-system/bootstrap-token-" + tokenOf(b)
		}
		add("/registry/secrets/"+name, secretbox.Seal(append([]byte("k8s:enc:secretbox:v1:key2:"), nonce[:]...), []byte("k8s\x00secret"), &nonce, (*[32]byte)(key)))
		add("/registry/configmaps/kube-system/kube-root-ca.crt", []byte(b.Value(rotation.KubernetesCA).Crt))
		accepted += b.Value(rotation.KubernetesCA).Crt + b.Value(rotation.AggregatorCA).Crt
		add("/registry/configmaps/kube-system/extension-apiserver-authentication", []byte(accepted))
	}
	sum := sha256.Sum256(content)
	return append(content, sum[:]...)
}

func tokenOf(b *rotation.Bundle) string { return rotation.TokenID(b.Value(rotation.BootstrapToken)) }

func (a talosAPI) Configs(ctx context.Context, host string) (active, stored []byte, err error) {
	active, err = call(ctx, a.site, host, func(*controlPlane) ([]byte, error) {
		text := "version: v1alpha1\n---\nkind: KubeEtcdEncryptionConfig\nconfig:\n  resources:\n  - providers:\n    - identity: {}\n"
		if b := a.site.secrets; b != nil {
			for _, key := range append(b.Accepted(rotation.EncryptionKey, true), b.Value(rotation.EncryptionKey).Key) {
				text += "    - secretbox: {keys: [{name: key2, secret: " + key + "}]}\n"
			}
		}
		return []byte(text), nil
	})
	return active, active, err
}

func (k kubeAPI) repair(ctx context.Context, what string) error {
	err := errors.Join(ctx.Err(), k.site.repairErr)
	if err == nil {
		k.site.repairs = append(k.site.repairs, what)
	}
	return err
}

func (k kubeAPI) DeleteBootstrapToken(ctx context.Context, id string) error {
	return k.repair(ctx, "delete "+id)
}

func (k kubeAPI) ResetExtensionCAs(ctx context.Context) error { return k.repair(ctx, "reset") }

func (k kubeAPI) RenewTokenSecrets(ctx context.Context) ([]string, error) {
	return nil, k.repair(ctx, "renew")
}

func (k kubeAPI) RewriteSecrets(ctx context.Context, _ func(string)) (int, error) {
	return 1, k.repair(ctx, "rewrite")
}

// electionTime is how long the controller manager takes to publish the CA after a recovery.
const electionTime = 3 * time.Minute

func (k kubeAPI) PublishesCA(_ context.Context, cas []byte) error {
	if time.Since(k.site.recoveredAt) < electionTime || !strings.HasPrefix(string(cas), k.site.secrets.Value(rotation.KubernetesCA).Crt) {
		return errors.New("not yet")
	}
	return nil
}

func (kubeAPI) ServerTime(context.Context) (time.Time, error) { return time.Now(), nil }

func (k kubeAPI) RestartPods(ctx context.Context, before time.Time, o kubernetes.RestartOptions) ([]kubernetes.StalePod, error) {
	if before.Sub(k.site.recoveredAt) < electionTime || o.Skip("cp-1") || !o.Skip("removed") {
		k.site.t.Error("pods keep the old CA, or the restart waits for a node that is gone")
	}
	for _, w := range k.site.workers {
		if follows := w.kubeletStarted.After(k.site.recoveredAt); o.Skip(w.Name) == follows {
			k.site.t.Errorf("the kubelet of %s sees evictions: %v, and its pods are skipped: %[2]v", w.Name, follows)
		}
	}
	return nil, k.repair(ctx, "restart")
}

func hasNote(plan api.RestorePlan, text string) bool {
	return strings.Contains(strings.Join(plan.Notes, "\n"), text)
}

func codesOf(plan api.RestorePlan) (codes string) {
	for _, o := range plan.Refusals {
		codes += o.Code
	}
	return codes
}

func TestI22ASnapshotFromBeforeRotationsRestoresWithoutAState(t *testing.T) {
	t.Parallel()
	for _, asFile := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newSiteWithBundle(t)
			first := s.secrets
			var request api.RestoreRequest
			if s.backUpAs(s.clusterID, takenUnder("old", first)); asFile {
				request.Snapshot = s.writeFile(takenUnder("old", first))
			}
			s.rotateAll()
			second := s.secrets
			s.rotate(3, rotation.TalosCA, rotation.KubernetesCA, rotation.BootstrapToken)
			plan := s.plan(request)
			for _, m := range remnants {
				if !hasNote(plan, m.what) {
					t.Errorf("the plan does not name %s: %+v", m.secret, plan)
				}
			}
			must(t, s.restore(t.Context(), request))
			want := []string{"delete " + tokenOf(first), "delete " + tokenOf(second), "reset", "renew", "restart", "rewrite"}
			if s.recovered != "old" || !slices.Equal(s.repairs, want) {
				t.Errorf("recovered %q with %q, want %q", s.recovered, s.repairs, want)
			}
		})
	}
}

func TestALaterSnapshotNeedsNoRepair(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSiteWithBundle(t)
		s.rotateAll()
		for _, name := range []string{s.backUpAs(s.clusterID, takenUnder("new", s.secrets)), s.writeFile(takenUnder("new", s.secrets))} {
			if plan := s.plan(api.RestoreRequest{Snapshot: name}); plan.Digest == "" || hasNote(plan, "rotation") || !strings.HasPrefix(plan.Steps[len(plan.Steps)-1], "verify a write") {
				t.Errorf("the plan for %s is %+v", name, plan)
			}
		}
	})
}

// The rollout of the last pass takes such a snapshot, so it is the newest one after a rotation.
func TestASnapshotFromDuringARotationLeavesNoOldCAToAggregatedAPIs(t *testing.T) {
	t.Parallel()
	for _, secret := range []string{rotation.KubernetesCA, rotation.AggregatorCA} {
		synctest.Test(t, func(t *testing.T) {
			s := newSiteWithBundle(t)
			old := s.secrets
			s.rotate(2, secret)
			s.backUpAs(s.clusterID, takenUnder("during", old, s.secrets))
			time.Sleep(time.Hour)
			s.store(s.secrets.Next(time.Now()))
			plan := s.plan(api.RestoreRequest{})
			must(t, s.restore(t.Context(), api.RestoreRequest{}))
			if !slices.Equal(s.repairs, []string{"reset"}) || !hasNote(plan, extensionCAs) {
				t.Errorf("%s: the repairs are %q, after %q", secret, s.repairs, plan.Notes)
			}
		})
	}
}

func TestI22ARotationMakesNoForeignSnapshotTheClusters(t *testing.T) {
	t.Parallel()
	const foreign = "snapshot-foreign"
	byTalosctl := func(s *site) {
		_, err := s.registry().NoteEtcd("prod")
		must(s.t, err)
		s.rotate(3, rotation.TalosCA, rotation.KubernetesCA)
		s.store(&rotation.Bundle{Bundle: s.secrets.Bundle})
	}
	for name, tt := range map[string]struct {
		snapshot func(s *site, own []byte) string
		then     func(*site)
		want     string
	}{
		"an unrecorded rotation, with the ID":    {func(s *site, own []byte) string { return s.backUpAs(s.clusterID, own) }, byTalosctl, ""},
		"an unrecorded rotation, without the ID": {(*site).writeFile, byTalosctl, foreign},
		"another cluster's under the ID": {func(s *site, _ []byte) string {
			return s.backUpAs(s.clusterID, takenUnder("theirs", newBundle(s.t)))
		}, (*site).rotateAll, foreign},
		"the cluster was created anew": {func(s *site, own []byte) string { return s.backUpAs(s.clusterID, own) }, func(s *site) {
			s.store(newBundle(s.t))
			s.rotateAll()
		}, foreign},
		"the bundle is not the running cluster's": {(*site).writeFile, func(s *site) { s.rotateAll(); s.secrets = newBundle(s.t) }, foreign},
		"a sibling with the same first secrets": {func(s *site, own []byte) string {
			_, err := s.state.UpdateCluster(anotherID, func(c *record.Cluster) { c.Name = "stage" })
			must(s.t, err)
			return s.backUpAs(anotherID, own)
		}, (*site).rotateAll, foreign},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSiteWithBundle(t)
			request := api.RestoreRequest{Snapshot: tt.snapshot(s, takenUnder("old", s.secrets))}
			tt.then(s)
			if plan := s.plan(request); codesOf(plan) != tt.want || tt.want == "" && !hasNote(plan, "old Kubernetes CA") {
				t.Errorf("%s: the plan is %+v", name, plan)
			}
		})
	}
}

func TestI12ASnapshotThatNeedsADroppedKeyIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const dropped = "snapshot-key-dropped"
		s := newSiteWithBundle(t)
		old := s.secrets
		earlier := s.backUpAs(s.clusterID, takenUnder("", old))
		s.rotate(1, rotation.EncryptionKey)
		halfRewritten := s.backUpAs(s.clusterID, takenUnder("", old, s.secrets))
		rewritten := s.backUpAs(s.clusterID, takenUnder("", s.secrets))
		time.Sleep(time.Hour)
		s.store(s.secrets.Next(time.Now()).Next(time.Now()))
		withDeleted := s.backUpAs(s.clusterID, takenUnder("", old, s.secrets))
		undated := s.writeFile(takenUnder("", old, s.secrets))
		want := map[string]string{earlier: dropped, s.writeFile(takenUnder("", old)): dropped, halfRewritten: dropped, rewritten: "", withDeleted: "", undated: ""}
		for name := range want {
			if plan := s.plan(api.RestoreRequest{Snapshot: name}); plan.Digest == "" {
				t.Errorf("with the key, the plan for %s is %+v", name, plan)
			}
		}
		s.rotate(2, rotation.RetiredKeys)
		for name, code := range want {
			if plan := s.plan(api.RestoreRequest{Snapshot: name}); codesOf(plan) != code || hasNote(plan, "no longer has") != (name == undated) {
				t.Errorf("the plan for %s is %+v, want %q", name, plan, code)
			}
		}
	})
}

func TestARestoreWorksInEveryPassOfARotation(t *testing.T) {
	t.Parallel()
	for passes := range rotation.Passes {
		synctest.Test(t, func(t *testing.T) {
			s := newSiteWithBundle(t)
			old := s.secrets
			s.backUpAs(s.clusterID, takenUnder("old", old))
			s.rotate(passes, rotation.TalosCA, rotation.KubernetesCA, rotation.BootstrapToken, rotation.AggregatorCA, rotation.EncryptionKey)
			plan := s.plan(api.RestoreRequest{})
			must(t, s.restore(t.Context(), api.RestoreRequest{}))
			want := []string{"delete " + tokenOf(old), "reset", "restart", "rewrite"}
			if passes == 0 { // the old CA and key still issue, and workers may have the old token
				want = nil
			}
			if s.recovered != "old" || !slices.Equal(s.repairs, want) || !hasNote(plan, "provision cluster rotate prod") {
				t.Errorf("%s: recovered %q with %q, after %q", rotation.Passes[passes], s.recovered, s.repairs, plan.Notes)
			}
		})
	}
}

func TestI8TheOldTokenIsDeletedAfterAKillAtAnyStep(t *testing.T) {
	t.Parallel()
	for step, killed := 0, true; killed; step++ {
		synctest.Test(t, func(t *testing.T) {
			s := newSiteWithBundle(t)
			old := s.secrets
			s.backUpAs(s.clusterID, takenUnder("old", old))
			s.rotate(3, rotation.BootstrapToken)
			if killed = s.killAt(step, api.RestoreRequest{}); killed && (s.unfinished() || s.recovered == "") {
				must(t, s.restore(t.Context(), api.RestoreRequest{}))
			}
			if !slices.Contains(s.repairs, "delete "+tokenOf(old)) {
				t.Errorf("after a kill at step %d, the repairs are %q", step, s.repairs)
			}
		})
	}
}

func TestI21ARepairThatIsNotDoneIsReported(t *testing.T) {
	t.Parallel()
	refused := errors.New("refused")
	for name, tt := range map[string]struct {
		secret            string
		apiErr, repairErr error
		unfinished        bool
	}{
		"without a route":      {rotation.BootstrapToken, refused, nil, false},
		"a token stays valid":  {rotation.BootstrapToken, nil, refused, true},
		"Secrets keep the key": {rotation.EncryptionKey, nil, refused, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSiteWithBundle(t)
			s.backUpAs(s.clusterID, takenUnder("old", s.secrets))
			s.rotate(3, tt.secret)
			s.apiErr, s.repairErr = tt.apiErr, tt.repairErr
			err := s.restore(t.Context(), api.RestoreRequest{})
			told := slices.ContainsFunc(s.events, func(e store.Event) bool { return strings.Contains(e.Message+e.Error, "`kubectl ") })
			if (err != nil) != tt.unfinished || s.unfinished() != tt.unfinished || !told {
				t.Errorf("%s: %v, with the events %+v", name, err, s.events)
			}
		})
	}
}
