package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

func newControlPlane(contract *config.VersionContract) (config.Provider, string) {
	bundle := must(secrets.NewBundle(secrets.NewClock(), contract, secrets.WithECDSAServiceAccountKey()))
	input := must(generate.NewInput("prod", "https://127.0.0.1:6443", "1.36.3", generate.WithSecretsBundle(bundle), generate.WithVersionContract(contract)))
	return must(input.Config(machine.TypeControlPlane)), bundle.Secrets.SecretboxEncryptionSecret
}

func TestTheEncryptionKeyIsFoundInBothFormsOfAConfig(t *testing.T) {
	t.Parallel()
	for _, contract := range []*config.VersionContract{config.TalosVersion1_13, config.TalosVersion1_14} {
		if c, key := newControlPlane(contract); !slices.Contains(secretboxKeys(must(c.Bytes())), key) {
			t.Errorf("the key is not found with the contract %v", contract)
		}
	}
}

func TestTheKeyOfASecretIsRecognisedInTheDatabaseOfARealAPIServer(t *testing.T) {
	kubeapi.Need(t)
	c, key := newControlPlane(config.TalosVersion1_14)
	_, other := newControlPlane(config.TalosVersion1_14)
	dir := t.TempDir()
	api := must(kubeapi.Start(t.Context(), kubeapi.Options{Dir: dir, MachineConfig: c}))
	t.Cleanup(func() { must(0, api.Stop()) })
	for name, size := range map[string]int{"small": 1, "large": 500 << 10} {
		secret := fmt.Appendf(nil, `{"metadata": {"name": %q}, "stringData": {"a": %q}}`, name, strings.Repeat("a", size))
		must(api.Client.Discovery().RESTClient().Post().AbsPath("/api/v1/namespaces/kube-system/secrets").SetHeader("Content-Type", "application/json").Body(secret).DoRaw(t.Context()))
	}
	var found etcdsnapshot.Secrets
	for deadline := time.Now().Add(time.Minute); len(found) < 2 && time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) { // etcd commits in batches
		file := must(os.Open(filepath.Join(dir, "etcd", "member", "snap", "db")))
		contents, _ := etcdsnapshot.Read(file, true, etcdsnapshot.Discard)
		found = contents.Secrets
		must(0, file.Close())
	}
	_, named := found["kube-system/small"]
	if own, foreign := found.Decrypt(key), found.Decrypt(other); !named || own != (etcdsnapshot.Decryption{Readable: 2, Newest: true}) || foreign != (etcdsnapshot.Decryption{Unreadable: 2}) {
		t.Errorf("the own key gives %+v, and another %+v", own, foreign)
	}
}
