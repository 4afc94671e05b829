package machineconfig_test

import (
	stdx509 "crypto/x509"
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/siderolabs/crypto/x509"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
)

// `talosctl config merge` puts several clusters into one file. Only the context of the machine
// config's cluster and its certificate are checked.
func TestTheTalosconfigsContextOfTheClusterIsChecked(t *testing.T) {
	t.Parallel()
	merged := &clientconfig.Config{Context: "depot", Contexts: map[string]*clientconfig.Context{}}
	authorities := map[string]string{}
	for name, lasts := range map[string]time.Duration{"depot": time.Hour, "harbour": 31 * 24 * time.Hour, "elsewhere": 0} {
		ca, err := x509.NewSelfSignedCertificateAuthority(x509.Organization("talos"))
		if err != nil {
			t.Fatal(err)
		}
		authorities[name] = base64.StdEncoding.EncodeToString(ca.CrtPEM)
		if lasts == 0 {
			continue
		}
		pair, err := x509.NewKeyPair(ca, x509.NotAfter(time.Now().Add(lasts)), x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}))
		if err != nil {
			t.Fatal(err)
		}
		merged.Contexts[name] = clientconfig.NewConfig(name, nil, ca.CrtPEM, x509.NewCertificateAndKeyFromKeyPair(pair)).Contexts[name]
	}
	data, err := merged.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		cluster string
		rule    inventory.Rule
		want    []string
	}{
		{"harbour", "", nil},
		{"depot", inventory.RuleConfigClient, []string{"warning", "expires soon", "talosctl config new", "--context depot"}},
		{"elsewhere", inventory.RuleConfigPKI, []string{"different cluster", "depot, harbour"}},
	} {
		s := configtest.NewSite(t, map[string]string{
			"nodes/_defaults.yaml":             "talosVersion: v1.13.9\nschematicID: " + configtest.Vanilla + "\nmachineConfig: ../c.yaml\ntalosconfig: ../talosconfig\n",
			"nodes/" + tt.cluster + "/n1.yaml": "", "talosconfig": string(data),
			"c.yaml": strings.Replace(rack(disk+metalImage), configtest.Authority, authorities[tt.cluster], 1),
		})
		findings := s.Check(t)
		at := func(rule inventory.Rule) bool {
			for _, f := range findings {
				if f.Rule == rule {
					return true
				}
			}
			return false
		}
		if tt.rule == "" && len(findings) > 0 || tt.rule != "" && !at(tt.rule) {
			t.Errorf("%s: findings\n%s", tt.cluster, findings)
		}
		configtest.Contains(t, findings.String(), tt.want...)
	}
}
