package rotation

import (
	"encoding/base64"
	"errors"
	"maps"
	"slices"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/role"
)

// FormerContext returns the context of a talosconfig that has a former Talos CA of the bundle. It prefers the current one, as
// talos.ChooseContext does. It returns "" if there is none, or if another context has the CA that issues. b may be nil.
func (b *Bundle) FormerContext(config *clientconfig.Config) string {
	former := b.Former()
	if len(former) == 0 {
		return ""
	}
	has := func(name, ca string) bool {
		section := config.Contexts[name]
		if section == nil || ca == "" {
			return false
		}
		own, _ := base64.StdEncoding.DecodeString(section.CA) // what is not base64 has no ID
		return ID(TalosCA, Value{Crt: string(own)}) == ID(TalosCA, Value{Crt: ca})
	}
	names := append([]string{config.Context}, slices.Sorted(maps.Keys(config.Contexts))...)
	if slices.ContainsFunc(names, func(name string) bool { return has(name, b.Value(TalosCA).Crt) }) {
		return ""
	}
	for _, name := range names {
		if slices.ContainsFunc(former, func(r Retired) bool { return has(name, r.TalosCA) }) {
			return name
		}
	}
	return ""
}

// RenewContext gives a context of a talosconfig the Talos CA that issues, and a new certificate with the role os:admin.
func (b *Bundle) RenewContext(section *clientconfig.Context, now time.Time) error {
	const skew = time.Hour // the clock of a node may be behind ours
	client, err := secrets.NewAdminCertificateAndKey(now.Add(-skew), b.Certs.OS, role.MakeSet(role.Admin), constants.TalosAPIDefaultCertificateValidityDuration)
	if err != nil {
		return errors.New("certs.os is not a certificate with its key") // the original error may contain bytes of the key
	}
	encode := base64.StdEncoding.EncodeToString
	section.CA, section.Crt, section.Key = encode(b.Certs.OS.Crt), encode(client.Crt), encode(client.Key)
	return nil
}
