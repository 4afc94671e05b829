package talos

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestOnlyTheNewestAttemptOfAnInstallerCounts(t *testing.T) {
	t.Parallel()
	const (
		user       = "user: warning: [2026-01-01T00:00:00Z]: "
		kernel     = "kern:    info: [2026-01-01T00:00:00Z]: vda: vda1"
		task       = user + `[talos] task install (1/1): failed: task "upgrade" failed: exit code 1`
		controller = user + `[talos] controller failed {"error": "failed to run installer: task \"upgrade\" failed: exit code 1"}`
	)
	for name, tc := range map[string]struct {
		lines []string
		want  installerLog
	}{
		"a failed pull":     {[]string{user + "[talos] task install (1/1): failed: no such host"}, installerLog{}},
		"reported twice":    {[]string{user + "a", kernel, task, task}, installerLog{[]string{"a"}, true, 1}},
		"two attempts":      {[]string{user + "a", controller, user + "b", controller}, installerLog{[]string{"b"}, true, 2}},
		"a retry under way": {[]string{user + "a", controller, user + "b"}, installerLog{[]string{"b"}, false, 1}},
	} {
		var got installerLog
		for _, line := range tc.lines {
			got.add(line)
		}
		if diff := cmp.Diff(tc.want, got, cmp.AllowUnexported(got)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
