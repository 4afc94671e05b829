package machineconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// bundles are shared by all nodes of a cluster, and must not be changed.
var bundles = memo.Table[*rotation.Bundle]{Keep: time.Hour, Size: 64}

// ParseBundle reads a secrets bundle. Its errors contain nothing from it (I9).
func ParseBundle(name string, data []byte) (*rotation.Bundle, error) {
	bundle, err := bundles.Get(memo.KeyOf(data), func() (*rotation.Bundle, error) { return rotation.Parse(data) })
	switch {
	case errors.Is(err, rotation.ErrTwoEncryptions):
		return nil, hinted{fmt.Errorf("%s %w", name, err), "keep the latter, and move the former into a secret patch for the control planes as cluster.aescbcEncryptionSecret, as `cluster adopt` does"}
	case errors.Is(err, rotation.ErrState):
		return nil, hinted{fmt.Errorf("%s %w", name, err), "restore the file as `provision cluster rotate` wrote it, or use the version of provision that wrote it"}
	case err != nil:
		return nil, fmt.Errorf("%s %w", name, err)
	}
	return bundle, nil
}

// StandIn replaces a bundle that cannot be decrypted, so that the patches can be checked.
var StandIn = sync.OnceValues(func() (*rotation.Bundle, error) {
	bundle, err := secrets.NewBundle(secrets.NewClock(), config.TalosVersionCurrent, secrets.WithECDSAServiceAccountKey())
	if err != nil {
		return nil, err
	}
	return &rotation.Bundle{Bundle: *bundle}, nil
})

// Bundle returns the secrets bundle of a node's cluster, with the stage of its rotation. It is nil if the node has no secretsBundle.
// It is SECRET and shared, and must not be changed.
func (s Source) Bundle(n inventory.Node) (*rotation.Bundle, error) {
	if n.SecretsBundle == "" {
		return nil, nil
	}
	bundle, _, err := s.bundle(n)
	return bundle, err
}

// bundle returns the secrets bundle of a node's cluster.
func (s Source) bundle(n inventory.Node) (*rotation.Bundle, Part, error) {
	p, err := s.loadField(n, "secretsBundle", n.SecretsBundle)
	if err != nil {
		return nil, p, err
	}
	bundle, err := ParseBundle(p.File, p.Data)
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
	if config, err := clientconfig.FromBytes(p.Data); err == nil && replacesTalosconfig(c.SourceBundle(), config) {
		return s.issuedAccess(n)
	}
	return talos.ReadAccess(p.File, p.Data, c.Authority())
}

// replacesTalosconfig reports whether certificates are issued from a bundle, because the CA of a talosconfig is in rotation or retired.
func replacesTalosconfig(b *rotation.Bundle, config *clientconfig.Config) bool {
	return b != nil && (b.Rotation.Has(rotation.TalosCA) || b.FormerContext(config) != "")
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
		return nil, problem(n, "secretsBundle", inventory.RuleConfigPKI, "specify the secrets that the cluster was created with", "%s: %w", p.File, err)
	}
	if bundle.Rotation.Has(rotation.TalosCA) { // nodes present certificates of both CAs meanwhile
		access = access.Trusting([]byte(bundle.Rotation.Other[rotation.TalosCA].Crt))
	}
	return access, nil
}
