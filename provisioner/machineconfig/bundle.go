package machineconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

// bundles are shared by all nodes of a cluster, and must not be changed.
var bundles = memo.Table[*secrets.Bundle]{Keep: time.Hour, Size: 64}

var errTwoEncryptions = errors.New("has both aescbcencryptionsecret and secretboxencryptionsecret, but a bundle allows only one of them")

// parseBundle reads a secrets bundle. Its errors contain nothing from it (I9).
func parseBundle(name string, data []byte) (*secrets.Bundle, error) {
	bundle, err := bundles.Get(memo.KeyOf(data), func() (*secrets.Bundle, error) {
		bundle := &secrets.Bundle{Clock: secrets.NewClock()}
		root, err := parse(data)
		if err != nil || root == nil {
			return nil, errors.Join(err, errors.ErrUnsupported)
		}
		if err := root.Decode(bundle); err != nil {
			return nil, err
		}
		if s := bundle.Secrets; s != nil && s.AESCBCEncryptionSecret != "" && s.SecretboxEncryptionSecret != "" {
			return nil, errTwoEncryptions
		}
		return bundle, bundle.Validate(config.TalosVersionCurrent)
	})
	if errors.Is(err, errTwoEncryptions) {
		return nil, hinted{fmt.Errorf("%s %w", name, err), "keep the latter, and move the former into a secret patch for the control planes as cluster.aescbcEncryptionSecret, as `cluster adopt` does"}
	}
	if err != nil {
		return nil, fmt.Errorf("%s is not a complete secrets bundle in the format of talosctl gen secrets", name)
	}
	return bundle, nil
}

// standIn replaces a bundle that cannot be decrypted, so that the patches can be checked.
var standIn = sync.OnceValues(func() (*secrets.Bundle, error) {
	return secrets.NewBundle(secrets.NewClock(), config.TalosVersionCurrent, secrets.WithECDSAServiceAccountKey())
})

// bundle returns the secrets bundle of a node's cluster.
func (s Source) bundle(n inventory.Node) (*secrets.Bundle, part, error) {
	p, err := s.loadField(n, "secretsBundle", n.SecretsBundle)
	if err != nil {
		return nil, p, err
	}
	bundle, err := parseBundle(p.file, p.data)
	if err != nil {
		return nil, p, problem(n, "secretsBundle", inventory.RuleConfigSyntax, cmp.Or(hintOf(err), "specify the secrets that the cluster was created with"), "%w", err)
	}
	return bundle, p, nil
}

// Access returns what reaches the Talos API of a node's cluster: its talosconfig, or else a
// short-lived certificate from its secrets bundle. It is nil if the inventory names neither.
func (s Source) Access(n inventory.Node) (*talos.Access, error) {
	if n.Talosconfig == "" {
		return s.issuedAccess(n)
	}
	p, err := s.loadField(n, "talosconfig", n.Talosconfig)
	if err != nil {
		return nil, err
	}
	c, _, _ := s.Read(n) // whoever needs the config reports its error
	return talos.ReadAccess(p.file, p.data, c.Authority())
}

func (s Source) issuedAccess(n inventory.Node) (*talos.Access, error) {
	if n.SecretsBundle == "" {
		return nil, nil
	}
	bundle, p, err := s.bundle(n)
	if err != nil {
		return nil, err
	}
	var hosts []string
	if endpoint, err := url.Parse(n.ClusterEndpoint); err == nil && endpoint.Hostname() != "" {
		hosts = append(hosts, endpoint.Hostname())
	}
	access, err := talos.IssueAccess(n.Cluster, bundle.Certs.OS.Crt, bundle.Certs.OS.Key, hosts)
	if err != nil {
		return nil, problem(n, "secretsBundle", inventory.RuleConfigPKI, "specify the secrets that the cluster was created with", "%s: %w", p.file, err)
	}
	return access, nil
}
