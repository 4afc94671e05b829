package machineconfig

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"github.com/siderolabs/talos/pkg/machinery/role"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Secrets is a secrets bundle in memory, because a pipe can be read only once. Formatting it shows no
// key (I9).
type Secrets struct {
	file   *held // has the text as it was read, by the name SecretsFile
	bundle *rotation.Bundle
}

// ReadSecrets reads a bundle from a file or a pipe, which sops may have encrypted.
func ReadSecrets(file string) (*Secrets, error) {
	kind := input.Config.Piped()
	stored, err := kind.ReadBytes(file)
	if err != nil {
		return nil, err
	}
	text, err := kind.Decode(file, stored)
	if err == nil {
		text, err = secret.Open(context.Background(), text)
	}
	if err == nil {
		_, err = input.MeasureConfig(file, text.Data)
	}
	if err == nil {
		err = text.RefuseEncryptedValues()
	}
	if errors.Is(err, input.ErrEncrypted) {
		return nil, fmt.Errorf("%w, or decrypt it into a pipe", err)
	} else if err != nil {
		return nil, err
	}
	bundle, err := ParseBundle(file, text.Data)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, cmp.Or(hintOf(err), "specify another file, or none to generate new secrets"))
	}
	return &Secrets{&held{map[string][]byte{SecretsFile: stored}}, bundle}, nil
}

// Secrets returns the bundle that a node's secretsBundle names.
func (s Source) Secrets(n inventory.Node) (*Secrets, error) {
	bundle, _, err := s.bundle(n)
	if err != nil {
		return nil, err
	}
	return &Secrets{&held{}, bundle}, nil
}

// Keys returns the content of the bundle.
func (s *Secrets) Keys() *rotation.Bundle { return s.bundle }

// Encrypted reports whether ReadSecrets had to decrypt the bundle.
func (s *Secrets) Encrypted() bool { return input.Encrypted(s.file.content[SecretsFile]) }

// Copy returns the text that ReadSecrets has read as a file with a name. An encrypted one stays so.
func (s *Secrets) Copy(name string) Files {
	return Files{held: &held{map[string][]byte{name: s.file.content[SecretsFile]}}}
}

// Equal reports whether two bundles have the same keys, however they are written.
func (s *Secrets) Equal(other *Secrets) bool {
	a, errA := yaml.Marshal(s.bundle)
	b, errB := yaml.Marshal(other.bundle)
	return errors.Join(errA, errB) == nil && bytes.Equal(a, b)
}

// HasAuthority reports whether the ca of a talosconfig is that of this bundle.
func (s *Secrets) HasAuthority(ca string) bool {
	return hashOfPEM(ca) == hashOfPEM(base64.StdEncoding.EncodeToString(s.bundle.Certs.OS.Crt))
}

// RenewTalosconfig gives the context of a talosconfig that has a former CA of this bundle the one that issues, and a new certificate.
// It also replaces an admin certificate that has expired, or soon will.
func (s *Secrets) RenewTalosconfig(config *clientconfig.Config) (renewed bool, err error) {
	name := cmp.Or(s.bundle.FormerContext(config), s.findExpiringContext(config))
	if name == "" {
		return false, nil
	}
	return true, s.bundle.RenewContext(config.Contexts[name], time.Now())
}

// findExpiringContext returns "" if there is none. It skips other roles, because a renewal would make them admins.
func (s *Secrets) findExpiringContext(config *clientconfig.Config) string {
	const margin = 30 * 24 * time.Hour
	name := talos.ChooseContext(config, base64.StdEncoding.EncodeToString(s.bundle.Certs.OS.Crt))
	section := config.Contexts[name]
	if section == nil || !s.HasAuthority(section.CA) {
		return ""
	}
	leaf, err := x509.ParseCertificate(talos.AuthorityOf(section.Crt))
	if err != nil || time.Until(leaf.NotAfter) > margin || !slices.Contains(leaf.Subject.Organization, string(role.Admin)) {
		return ""
	}
	return name
}
