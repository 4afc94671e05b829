package machineconfig_test

import (
	"path/filepath"
	"testing"
)

func TestAFingerprintChangesWithAPatchAndNotWithACommandsOutput(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{
		"nodes/prod/n1.yaml": "serial: S1\nmachineConfig: ../../whole.yaml\nconfigPatches: [../../patch.yaml, 'exec:cat ../../token.yaml']\n",
		"whole.yaml":         whole("type: worker"),
		"patch.yaml":         "machine: {sysctls: {a: '1'}}\n",
		"token.yaml":         "machine: {env: {TOKEN: one}}\n",
	})
	fingerprint := func() string {
		text, err := s.source.Fingerprint(s.one(t))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	first := fingerprint()
	if write(t, filepath.Join(s.dir, "token.yaml"), "machine: {env: {TOKEN: two}}\n"); fingerprint() != first {
		t.Error("a new token has changed the fingerprint")
	}
	if write(t, filepath.Join(s.dir, "patch.yaml"), "machine: {sysctls: {a: '2'}}\n"); fingerprint() == first {
		t.Error("a new patch has not changed the fingerprint")
	}
}
