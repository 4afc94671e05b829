package talos

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/internal/wording"
)

// errorLogs have the forms of the logs of a real node, and their last errors.
var errorLogs = map[string]string{
	"panic: unrecognized feature gate: A\n\ngoroutine 1 [running]:\nmain.main()\n\tkubelet.go:36 +0x13":            "panic: unrecognized feature gate: A",
	`{"ts":1,"msg":"Failed to start ContainerManager","err":"invalid \"cpu\""}`:                                    `Failed to start ContainerManager: invalid "cpu"`,
	`2027-01-01T03:10:21.6Z stderr F E0101 03:10:21.6 1 run.go:72] "command failed" err="plugin \"A\" is unknown"`: `plugin "A" is unknown`,
	"Error: unknown flag: --a\nE0101 03:10:21.6 1 a.go:1] shutting down":                                           "Error: unknown flag: --a",
	"I0101 03:10:21.6 1 a.go:1] started":                                                                           "",
}

func TestTheLastErrorOfALogIsFoundWithoutItsEscapes(t *testing.T) {
	t.Parallel()
	for log, want := range errorLogs {
		if got := wording.FindLastError(log); got != want {
			t.Errorf("%q: got %q", log, got)
		}
	}
}

func TestACrashIsNotExplainedByTheErrorOfAnEarlierProcess(t *testing.T) {
	t.Parallel()
	for tail, fromLog := range map[string]bool{"main.main()\n\tkubelet.go:36": true, `{"msg":"a","err":"b"}`: false, `{"msg":"started"}`: false} {
		got := explainCrash(fmt.Sprintf("exit code 2 (last log %q)", tail), func() string { return "panic: hunter2\n" + tail })
		if strings.Contains(got, "hunter2") != fromLog {
			t.Errorf("%q: got %q", tail, got)
		}
	}
}

func FuzzLastError(f *testing.F) {
	for log := range errorLogs {
		f.Add(log)
	}
	f.Fuzz(func(t *testing.T, log string) {
		parseLastTime(log)
		if got := shortenChain(wording.FindLastError(log)); len(got) > 2*longestFailure || strings.Contains(got, "\n") {
			t.Errorf("got %q", got)
		}
	})
}

func TestAKubeletIsExplainedByWhatItRepeatsSinceItsConfig(t *testing.T) {
	t.Parallel()
	log := strings.Repeat(`{"ts":1000.5,"msg":"Earlier","err":"hunter2"}`+"\n", 3) +
		strings.Repeat(`{"ts":3000.5,"msg":"Attempting to register node"}`+"\n", 3) +
		strings.Repeat(`{"ts":3000.5,"msg":"Unable to register node","err":"forbidden"}`+"\n", 2) +
		`{"ts":4000,"msg":"Failed to ensure state","err":"permission denied"}`
	if got := findCommonestError(log, time.Unix(2, 0)); got != "Unable to register node: forbidden" {
		t.Errorf("got %q", got)
	}
}
