package rotation_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

var now = time.Date(2026, 12, 30, 12, 0, 0, 0, time.UTC)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newBundle() *rotation.Bundle {
	return &rotation.Bundle{Bundle: *must(secrets.NewBundle(secrets.NewClock(), config.TalosVersionCurrent, secrets.WithECDSAServiceAccountKey()))}
}

var quick = []string{rotation.TalosCA, rotation.KubernetesCA, rotation.BootstrapToken, rotation.TrustdToken, rotation.EncryptionKey}

func TestEveryStageSurvivesItsFileAndStaysABundleOfTalosctl(t *testing.T) {
	t.Parallel()
	file, stages := filepath.Join(t.TempDir(), "secrets.yaml"), map[string]bool{}
	for b := must(newBundle().Begin(quick, now)); !stages[""]; b = b.Next(now) {
		text := must(b.Marshal())
		if read := must(rotation.Parse(text)); string(must(read.Marshal())) != string(text) || read.Rotation.Stage() != b.Rotation.Stage() {
			t.Fatalf("the stage %q has changed", b.Rotation.Stage())
		}
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, changed := b.Replace(must(secrets.LoadBundle(file)), now); len(changed) > 0 {
			t.Errorf("talosctl reads other %v", changed)
		}
		stages[b.Rotation.Stage()] = true
	}
	if len(stages) != len(rotation.Passes)+1 {
		t.Errorf("the stages are %v", stages)
	}
}

func TestI9AFinishedBundleKeepsNoOldSecretButTheEncryptionKey(t *testing.T) {
	t.Parallel()
	old := newBundle()
	done := must(old.Begin(quick, now)).Next(now).Next(now).Next(now)
	for _, name := range quick {
		body := strings.Split(old.Value(name).Key, "\n")
		if kept := strings.Contains(string(must(done.Marshal())), body[min(1, len(body)-1)]); kept != (name == rotation.EncryptionKey) {
			t.Errorf("the old %s is kept: %t", name, kept)
		}
	}
	if r := done.Retired[0]; r.TalosCA != old.Value(rotation.TalosCA).Crt || r.BootstrapTokenID != old.Secrets.BootstrapToken[:6] || r.Reverted {
		t.Error("the retired entry does not describe the old secrets")
	}
	if text := fmt.Sprintf("%v %+v", done, done); strings.Contains(text, done.TrustdInfo.Token) {
		t.Error("formatting shows a token")
	}
}

func TestTheLastPassAndTheEtcdCAAreRefused(t *testing.T) {
	t.Parallel()
	b := newBundle()
	begun := must(b.Begin(quick, now))
	_, errEtcd := b.Begin([]string{rotation.EtcdCA}, now)
	_, errTwice := begun.Begin(quick, now)
	_, errDrop := begun.Next(now).Next(now).Revert()
	_, errNone := b.Revert()
	if errs := []error{errEtcd, errTwice, errDrop, errNone}; slices.Contains(errs, nil) {
		t.Errorf("all must be refused: %v", errs)
	}
}

func TestADamagedStageIsAnErrorAndNoFinishedRotation(t *testing.T) {
	t.Parallel()
	text := string(must(must(newBundle().Begin(quick, now)).Marshal()))
	for from, to := range map[string]string{"pass: accept": "pass: later", "other:": "others:", "- talos-ca": "- etcd-ca"} {
		if _, err := rotation.Parse([]byte(strings.Replace(text, from, to, 1))); !errors.Is(err, rotation.ErrState) {
			t.Errorf("with %q: %v", to, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	begun := must(newBundle().Begin(quick, now))
	f.Add(must(begun.Marshal()))
	f.Add(must(begun.Next(now).Next(now).Next(now).Marshal()))
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := rotation.Parse(data)
		for err == nil && b.Rotation != nil {
			b = b.Next(now)
			if _, err := rotation.Parse(must(b.Marshal())); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// holding reads "a:ab" as the issuer a, which accepts a and b. Without a colon it is a worker.
func holding(text string) rotation.Holdings {
	issuer, accepted, isControlPlane := strings.Cut(text, ":")
	if !isControlPlane {
		issuer, accepted = "", text
	}
	return rotation.Holdings{rotation.KubernetesCA: {Issuer: issuer, Accepted: strings.Split(accepted, "")}}
}

func TestARolloutIsOrderedOrRefusedByWhatEveryMemberAccepts(t *testing.T) {
	t.Parallel()
	const controlPlanes, workers, refused = "control planes first", "workers first", "refused"
	for changes, want := range map[string]string{
		"a:a>a:ab a:a>a:ab a>ab":    controlPlanes,
		"a:ab>b:ab a:ab>b:ab ab>b":  controlPlanes,
		"b:ab>b:b b:ab>b:b b>b":     controlPlanes,
		"b:ab>b:b b:ab>b:b ab>b":    workers, // its kubelet has a certificate of a
		"b:ab>a:ab b:ab>a:ab b>ab":  workers,
		"a:ab>b:ab a:ab>a:ab ab>ab": controlPlanes, // a canary
		"a:ab>b:ab a:a>b:ab ab>ab":  refused,
		"a:ab>b:ab a:ab>b:ab a>a":   refused,
		"a:ab>b:ab a:ab>b:ab a>b":   refused,
		"b:ab>b:b a:ab>b:ab ab>ab":  refused,
		"b:ab>b:ab a:ab>a:ab ab>b":  refused,
	} {
		var members []rotation.Member
		for i, change := range strings.Fields(changes) {
			from, to, _ := strings.Cut(change, ">")
			members = append(members, rotation.Member{Name: fmt.Sprint("node-", i), ControlPlane: strings.Contains(from, ":"), Now: holding(from), Next: holding(to)})
		}
		got := controlPlanes
		if workersFirst, err := rotation.Order(members, false); err != nil {
			got = refused
		} else if workersFirst {
			got = workers
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", changes, got, want)
		}
	}
}

func TestI9ABrokenBundleIsToldByLineOrKeyWithoutItsValues(t *testing.T) {
	t.Parallel()
	lacking, spoilt := newBundle(), newBundle()
	lacking.TrustdInfo.Token = ""
	lacking.Secrets.SecretboxEncryptionSecret = ""
	spoilt.Certs.K8s.Crt = []byte("hunter2")
	for text, want := range map[string]string{
		"cluster:\n\tid: hunter2\n":          ": line 2 is not valid YAML; fix this line or the one above it; indent with spaces, not tabs",
		"---\ncluster: {}\ncerts: hunter2\n": ": line 3 has a repeated key or a value of the wrong type",
		"certs: {os: {crt: hunter2}}\n":      ": a certificate or key under certs is not valid base64",
		string(must(lacking.Marshal())):      ": one of [secrets.secretboxencryptionsecret, secrets.aescbcencryptionsecret] is required, trustdinfo.token is required",
		string(must(spoilt.Marshal())):       ": certs.k8s is invalid",
	} {
		_, err := rotation.Parse([]byte(text))
		if !errors.Is(err, rotation.ErrIncomplete) || err.Error() != rotation.ErrIncomplete.Error()+want {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
