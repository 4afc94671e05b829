package compare_test

import (
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
)

func TestAFingerprintChangesWithAPatchAndNotWithACommandsOutput(t *testing.T) {
	t.Parallel()
	s := configtest.NewSite(t, map[string]string{
		"nodes/prod/n1.yaml": "serial: S1\nmachineConfig: ../../whole.yaml\nconfigPatches: [../../patch.yaml, 'exec:cat ../../token.yaml']\n",
		"whole.yaml":         configtest.Whole("type: worker"),
		"patch.yaml":         "machine: {sysctls: {a: '1'}}\n",
		"token.yaml":         "machine: {env: {TOKEN: one}}\n",
	})
	fingerprint := func() string {
		text, err := s.Source.Fingerprint(s.One(t))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	first := fingerprint()
	if configtest.Write(t, filepath.Join(s.Dir, "token.yaml"), "machine: {env: {TOKEN: two}}\n"); fingerprint() != first {
		t.Error("a new token has changed the fingerprint")
	}
	if configtest.Write(t, filepath.Join(s.Dir, "patch.yaml"), "machine: {sysctls: {a: '2'}}\n"); fingerprint() == first {
		t.Error("a new patch has not changed the fingerprint")
	}
}
