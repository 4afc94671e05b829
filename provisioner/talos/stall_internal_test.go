package talos

import (
	"strings"
	"testing"
)

func TestTheUnfinishedBootTaskIsTheLastThatHasOnlyStarted(t *testing.T) {
	t.Parallel()

	const began = "[talos] task mountEphemeralPartition (1/1): starting\n[talos] task mountEphemeralPartition (1/1): done, 1s\n"

	for rest, want := range map[string]string{
		"": "",
		"[talos] task mountUserDisks (1/1): starting\n":                                                "mountUserDisks",
		"task mountUserDisks (1/1): 2027/01/05 14:00:00 starting\n":                                    "mountUserDisks",
		"[talos] task mountUserDisks (1/1): starting\n[talos] task mountUserDisks (1/1): done, 3ms\n":  "",
		"[talos] task mountUserDisks (1/1): starting\n[talos] task mountUserDisks (1/1): failed: no\n": "",
		"[talos] task startAllServices (1/1): starting\n":                                              "",
	} {
		if got := findUnfinishedTask(began + rest); got != want {
			t.Errorf("%q gives %q, want %q", rest, got, want)
		}
	}
}

func FuzzTheImageOfAFailedPullHasNoCredentials(f *testing.F) {
	f.Add("registry.example:5000/etcd:v3.6")
	f.Add("alice:hunter2@registry.example/etcd:v3.6")
	f.Add("registry.example/etcd@sha256:0a")

	f.Fuzz(func(t *testing.T, image string) {
		match := pullFailure.FindStringSubmatch(`failed to pull image "` + image + `": timeout`)
		if match == nil {
			return
		}

		if name, _, _ := strings.Cut(match[1], "@sha256:"); strings.Contains(name, "@") {
			t.Errorf("%q is shown", match[1])
		}
	})
}
