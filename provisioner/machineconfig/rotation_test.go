package machineconfig_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// stage is a bundle with the configs that it generates.
type stage struct {
	bundle               *rotation.Bundle
	controlPlane, worker machineconfig.Config
}

func stageOf(t *testing.T, contract string, b *rotation.Bundle, patch string) stage {
	t.Helper()
	text, err := b.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"secrets.yaml": string(text), "nodes/k8s/n2.yaml": "labels: {role: worker}\n"}
	if patch != "" {
		files["patch.yaml"], files["nodes/k8s/n1.yaml"] = patch, "labels: {role: controlplane}\nconfigPatches: [../../patch.yaml]\n"
	}
	s := configtest.Generating(t, "v1.14.1", contract, files)
	configs := make([]machineconfig.Config, 0, 2)
	for _, n := range s.Nodes(t) {
		c, _, err := s.Source.Render(n)
		if err != nil {
			t.Fatal(err)
		}
		configs = append(configs, c)
	}
	return stage{b, configs[0], configs[1]}
}

func firstBundle(t *testing.T) *rotation.Bundle {
	t.Helper()
	text, err := configtest.Bundle()
	if err != nil {
		t.Fatal(err)
	}
	b, err := rotation.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func begin(t *testing.T, b *rotation.Bundle, names ...string) *rotation.Bundle {
	t.Helper()
	next, err := b.Begin(names, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return next
}

// rotating is two control planes and a worker. It reads their configs with Talos' accessors, and follows Talos' controllers for
// the certificates that the worker has obtained.
type rotating struct {
	t       *testing.T
	configs [3]machineconfig.Config
	// apid and kubelet are the CAs of the worker's certificates, and apidAccepts what trustd has told it to accept.
	apid, kubelet []byte
	apidAccepts   [][]byte
}

const theWorker = 2

func (c *rotating) load(i int) config.Provider {
	provider, err := configloader.NewFromBytes(c.configs[i].Data())
	if err != nil {
		c.t.Fatal(err)
	}
	return provider
}

func pems(certificates []*x509.PEMEncodedCertificate) (all [][]byte) {
	for _, c := range certificates {
		all = append(all, c.Crt)
	}
	return all
}

func talosCAs(p config.Provider) [][]byte {
	return append(pems(p.Machine().Security().AcceptedCAs()), p.Machine().Security().IssuingCA().Crt)
}

func hasPEM(all [][]byte, one []byte) bool {
	return slices.ContainsFunc(all, func(pem []byte) bool { return bytes.Equal(pem, one) })
}

func (c *rotating) apply(i int, next machineconfig.Config) {
	if d := configtest.Compare(c.t, c.configs[i], next); d.Refusal != "" || len(d.Breaks()) > 0 {
		c.t.Fatalf("node %d: the pass is refused (%s), or breaks %v", i, d.Refusal, d.Breaks())
	}
	before := c.load(i)
	if c.configs[i] = next; i == theWorker {
		worker, trustd := c.load(i), c.load(0)
		if worker.Machine().Security().Token() != trustd.Machine().Security().Token() {
			c.t.Fatal("the worker has another trustd token than the control planes")
		}
		if !slices.EqualFunc(talosCAs(before), talosCAs(worker), bytes.Equal) || before.Machine().Security().Token() != worker.Machine().Security().Token() {
			c.apid, c.apidAccepts = trustd.Machine().Security().IssuingCA().Crt, talosCAs(trustd)
		}
		if !hasPEM(pems(worker.K8sAPIServerCAConfig().AcceptedCAs()), c.kubelet) {
			c.kubelet = trustd.K8sAPIServerCAConfig().IssuingCA().Crt
		}
	}
	c.checkTrust()
}

func (c *rotating) checkTrust() {
	nodes := []config.Provider{c.load(0), c.load(1), c.load(theWorker)}
	for i, cp := range nodes[:theWorker] {
		if !hasPEM(talosCAs(cp), c.apid) || !hasPEM(pems(cp.K8sAPIServerCAConfig().AcceptedCAs()), c.kubelet) {
			c.t.Fatalf("control plane %d refuses the worker's apid or kubelet", i)
		}
		for j, other := range nodes {
			if !hasPEM(talosCAs(other), cp.Machine().Security().IssuingCA().Crt) || !hasPEM(pems(other.K8sAPIServerCAConfig().AcceptedCAs()), cp.K8sAPIServerCAConfig().IssuingCA().Crt) {
				c.t.Fatalf("node %d refuses a CA of control plane %d", j, i)
			}
			if j == theWorker {
				continue
			}
			signs := cp.K8sServiceAccountConfig().AcceptedKeys()[0].Key
			if !hasPEM(pems(other.K8sAggregatorCAConfig().AcceptedCAs()), cp.K8sAggregatorCAConfig().IssuingCA().Crt) ||
				!slices.ContainsFunc(other.K8sServiceAccountConfig().AcceptedKeys(), func(k *x509.PEMEncodedKey) bool { return bytes.Equal(k.Key, signs) }) {
				c.t.Fatalf("control plane %d refuses the aggregator CA or the tokens of %d", j, i)
			}
		}
	}
}

// roll gives a stage to some nodes, in the order of a rollout.
func (c *rotating) roll(s stage, nodes int) {
	wanted := [3]machineconfig.Config{s.controlPlane, s.controlPlane, s.worker}
	members := make([]rotation.Member, 0, len(wanted))
	for i := range wanted {
		now, errNow := c.configs[i].Holdings()
		next, errNext := wanted[i].Holdings()
		if errNow != nil || errNext != nil {
			c.t.Fatal(errNow, errNext)
		}
		members = append(members, rotation.Member{Name: fmt.Sprint(i), ControlPlane: i != theWorker, Now: now, Next: next})
	}
	workersFirst, err := rotation.Order(members, !s.bundle.Rotation.Issued)
	if err != nil {
		c.t.Fatalf("pass %s: %v", s.bundle.Rotation.Pass, err)
	}
	for _, i := range map[bool][]int{false: {0, 1, theWorker}, true: {theWorker, 0, 1}}[workersFirst][:nodes] {
		c.apply(i, wanted[i])
	}
}

func TestNoNodeMeetsASecretThatItRefusesOnTheWayThroughARotationOrBack(t *testing.T) {
	t.Parallel()
	old := firstBundle(t)
	for contract, names := range map[string][]string{"v1.13": {rotation.TalosCA, rotation.KubernetesCA}, "v1.14": rotation.Rotatable()} {
		first, begun := stageOf(t, contract, old, ""), begin(t, old, names...)
		for _, revert := range []struct {
			in    rotation.Pass
			after int
		}{{}, {rotation.Accept, 1}, {rotation.Accept, 3}, {rotation.Use, 0}, {rotation.Use, 1}, {rotation.Use, 3}} {
			t.Run(fmt.Sprint(contract, " revert ", revert), func(t *testing.T) {
				t.Parallel()
				c := &rotating{t: t, configs: [3]machineconfig.Config{first.controlPlane, first.controlPlane, first.worker}, apid: old.Certs.OS.Crt, kubelet: old.Certs.K8s.Crt}
				b := begun
				for ; b.Rotation != nil; b = b.Next(time.Now()) {
					if b.Rotation.Pass == revert.in && !b.Rotation.Reverted {
						c.roll(stageOf(t, contract, b, ""), revert.after)
						b, _ = b.Revert()
					}
					c.roll(stageOf(t, contract, b, ""), len(c.configs))
				}
				last := stageOf(t, contract, b, "")
				if keys := configtest.KeysOf(configtest.Compare(t, c.configs[0], last.controlPlane)) + configtest.KeysOf(configtest.Compare(t, c.configs[theWorker], last.worker)); keys != "" {
					t.Errorf("the finished bundle differs from the last pass in %s", keys)
				}
				if len(c.apidAccepts) > 1 || !bytes.Equal(c.apid, b.Certs.OS.Crt) || !bytes.Equal(c.kubelet, b.Certs.K8s.Crt) {
					t.Error("the worker keeps something of a dropped CA")
				}
				for _, name := range names {
					if kept := b.Value(name) == old.Value(name); kept != (revert.in != "") {
						t.Errorf("%s has its old value: %t", name, kept)
					}
				}
			})
		}
	}
}

func TestAnInventoryThatIsBehindTheNodesUndoesNoPass(t *testing.T) {
	t.Parallel()
	for _, name := range rotation.Rotatable() {
		stages := []stage{stageOf(t, "v1.14", firstBundle(t), "")}
		for b := begin(t, stages[0].bundle, name); b.Rotation != nil; b = b.Next(time.Now()) {
			stages = append(stages, stageOf(t, "v1.14", b, ""))
		}
		for i, nodes := range stages {
			for j, inventory := range stages[:i] {
				if d := configtest.Compare(t, nodes.controlPlane, inventory.controlPlane); len(d.Keys) > 0 && len(d.Breaks()) == 0 {
					t.Errorf("%s: stage %d would replace stage %d without consent", name, j, i)
				}
			}
		}
	}
}

func TestAKeyChangesByPatchesInThreeStepsAndARefusalNamesTheMissingOne(t *testing.T) {
	t.Parallel()
	old := firstBundle(t)
	accept := begin(t, old, rotation.ServiceAccountKey)
	use := accept.Next(time.Now())
	config := func(issuer *rotation.Bundle, accepted ...string) machineconfig.Config {
		patch := fmt.Sprintf("apiVersion: v1alpha1\nkind: KubeServiceAccountConfig\nissuer: {privateKey: %q, issuerURL: \"https://10.20.0.10:6443\"}\n", issuer.Value(rotation.ServiceAccountKey).Key)
		for _, key := range accepted {
			patch += fmt.Sprintf("accepted: {publicKeys: [%q]}\n", key)
		}
		return stageOf(t, "v1.14", old, patch).controlPlane
	}
	steps := []machineconfig.Config{config(old), config(old, accept.Accepted(rotation.ServiceAccountKey, true)...), config(use, use.Accepted(rotation.ServiceAccountKey, true)...), config(use)}
	for _, tc := range []struct {
		from, to        int
		breaks, missing string
	}{{0, 1, "", ""}, {1, 2, "", ""}, {2, 3, "trust", ""}, {2, 1, "", ""}, {0, 2, "secrets", "first step"}, {0, 3, "secrets", "first step"}, {1, 3, "secrets", "must stay accepted"}} {
		d := configtest.Compare(t, steps[tc.from], steps[tc.to])
		if got := strings.Join(d.Breaks(), ","); got != tc.breaks || (d.Refusal == "") != (tc.missing == "") || !strings.Contains(d.Refusal, tc.missing) {
			t.Errorf("from step %d to %d: it breaks %q, and the refusal is %q", tc.from, tc.to, got, d.Refusal)
		}
	}
	if names, err := compare.OverriddenSecrets(steps[3]); err != nil || !slices.Equal(names, []string{rotation.ServiceAccountKey}) {
		t.Errorf("the patch overrides %v (%v)", names, err)
	}
}

func TestARetiredEncryptionKeyStaysReadOnlyUntilItIsDropped(t *testing.T) {
	t.Parallel()
	old := firstBundle(t)
	rotated := begin(t, old, rotation.EncryptionKey).Next(time.Now()).Next(time.Now()).Next(time.Now())
	dropping := begin(t, rotated, rotation.RetiredKeys).Next(time.Now())
	with, without := stageOf(t, "v1.14", rotated, "").controlPlane, stageOf(t, "v1.14", dropping, "").controlPlane
	place := func(c machineconfig.Config, b *rotation.Bundle) int {
		return bytes.Index(c.Data(), []byte(b.Secrets.SecretboxEncryptionSecret))
	}
	if place(with, rotated) < 0 || place(with, old) < place(with, rotated) || place(without, old) >= 0 {
		t.Error("the old key must follow the new one, and go with the retired keys")
	}
	if d := configtest.Compare(t, with, without); len(d.Breaks()) > 0 {
		t.Errorf("dropping the retired key breaks %v", d.Breaks())
	}
	if d := configtest.Compare(t, with, stageOf(t, "v1.14", dropping.Next(time.Now()), "").controlPlane); !slices.Equal(d.Breaks(), []string{"trust"}) {
		t.Errorf("losing the key without that pass breaks %v", d.Breaks())
	}
}

func TestAWorkerGetsAPassWithANewTrustdTokenOnlyByItsReboot(t *testing.T) {
	t.Parallel()
	old := firstBundle(t)
	before, after := stageOf(t, "v1.13", old, ""), stageOf(t, "v1.13", begin(t, old, rotation.TalosCA, rotation.TrustdToken), "")
	worker, controlPlane := configtest.Compare(t, before.worker, after.worker), configtest.Compare(t, before.controlPlane, after.controlPlane)
	if worker.Live.Data() != nil || !worker.NeedsReboot() || controlPlane.Live.Data() == nil || worker.BesidesSecrets || controlPlane.BesidesSecrets {
		t.Errorf("only the control plane can try its CAs: %s, and the worker has %s", configtest.KeysOf(controlPlane), configtest.KeysOf(worker))
	}
}
