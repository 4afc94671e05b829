package compare_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"path/filepath"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

func TestI19ANewTokenWithdrawsNoStoppedValue(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fresh, err := secrets.NewBundle(secrets.NewClock(), config.TalosVersionCurrent, secrets.WithECDSAServiceAccountKey())
	check(err)
	before := &rotation.Bundle{Bundle: *fresh}
	after, err := before.Begin([]string{rotation.TrustdToken}, time.Now())
	check(err)
	s := configtest.NewSite(t, map[string]string{"nodes/prod/n1.yaml": "serial: S1\nlabels: {role: worker}\ninstallDisk: /dev/sda\nsecretsBundle: ../../secrets.yaml\n" +
		"clusterEndpoint: https://192.0.2.9:6443\ntalosVersion: v1.14.0\nversionContract: v1.13\nkubernetesVersion: v1.36.3\nconfigPatches: [../../patch.yaml]\n"})
	render := func(b *rotation.Bundle, value, more string) machineconfig.Config {
		data, err := b.Marshal()
		check(err)
		configtest.Write(t, filepath.Join(s.Dir, "secrets.yaml"), string(data))
		configtest.Write(t, filepath.Join(s.Dir, "patch.yaml"), "machine: {sysctls: {a: "+value+"}}\n"+more)
		c, _, err := s.Source.Read(s.One(t))
		check(err)
		return c
	}
	const withoutSecret = "cluster: {secret: {$patch: delete}}\n"
	stopped := func(more string) []string {
		return configtest.Compare(t, render(before, "good", more), render(before, "bad", more)).Values()
	}
	sum := hmac.New(sha256.New, []byte(before.TrustdInfo.Token))
	_, _ = sum.Write([]byte("v1alpha1\x00\x00machine\x00sysctls\x00a\x00=bad"))
	released := []string{"+" + hex.EncodeToString(sum.Sum(nil)[:16])}
	for name, tt := range map[string]struct {
		values []string
		later  machineconfig.Config
		asked  int
	}{
		"it stays":                           {stopped(""), render(after, "bad", ""), 1},
		"it is reverted":                     {stopped(""), render(after, "good", ""), 0},
		"it stays, without a cluster secret": {stopped(withoutSecret), render(after, "bad", withoutSecret), 1},
		"the rotation itself is reverted":    {configtest.Compare(t, render(before, "good", ""), render(after, "good", "")).Values(), render(before, "good", ""), 0},
		"an earlier release's stays":         {released, render(before, "bad", ""), 1},
		"an earlier release's is reverted":   {released, render(before, "good", ""), 0},
		"an earlier release's, a new token":  {released, render(after, "bad", ""), 1},
	} {
		if asked := compare.AsksFor(tt.later, tt.values); len(tt.values) != 1 || len(asked) != tt.asked {
			t.Errorf("%s: of %q, it asks for %q", name, tt.values, asked)
		}
	}
}
