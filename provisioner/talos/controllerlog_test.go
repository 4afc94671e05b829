package talos

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

var logStart = time.Date(2026, 12, 29, 23, 59, 0, 0, time.UTC)

// logOf returns lines in the format of Talos 1.13.9. Each event is "SECOND start" or "SECOND fail".
func logOf(events ...string) string {
	var log strings.Builder
	for _, event := range events {
		var (
			second float64
			what   string
		)
		_, _ = fmt.Sscan(event, &second, &what)
		log.WriteString(logStart.Add(time.Duration(second * float64(time.Second))).Format("2006-01-02T15:04:05.000Z"))
		const fields = `{"component": "controller-runtime", "controller": "k8s.KubeletSpecController"`
		if what == "start" {
			log.WriteString(" \x1b[35mDEBUG\x1b[0m controller starting " + fields + "}\n")
		} else {
			log.WriteString(" \x1b[31mERROR\x1b[0m controller failed " + fields + `, "error": "unknown field \"maxPod\""}` + "\n")
		}
	}
	return log.String()
}

func TestAControllerFailsUntilAnAttemptOutlastsTheLastOne(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		log      string
		now      time.Duration
		failures int
		failing  bool
	}{
		"in its backoff":           {logOf("0 start", "0.1 fail", "1 start", "1.1 fail", "3 start", "3.1 fail"), time.Minute, 3, true},
		"has recovered":            {logOf("0 start", "0.1 fail", "1 start", "1.1 fail", "3 start"), 5 * time.Second, 2, false},
		"in another slow attempt":  {logOf("0 start", "10 fail", "11 start", "21 fail", "23 start"), 30 * time.Second, 2, true},
		"worked for a long while":  {logOf("0 start", "0.1 fail", "1 start", "1.1 fail", "2 start", "600 fail"), 601 * time.Second, 1, true},
		"the log begins too late":  {logOf("5 fail", "7 start", "7.1 fail"), 8 * time.Second, 2, true},
		"the node's clock is fast": {logOf("0 start", "0.1 fail", "1 start"), -time.Hour, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runs := parseControllerLog(c.log)
			if len(runs) != 1 {
				t.Fatalf("found %+v", runs)
			}
			run := runs[0]
			if failing := run.failing(logStart.Add(c.now)); run.failures != c.failures || failing != c.failing {
				t.Errorf("%d failures, failing: %t; want %d, %t", run.failures, failing, c.failures, c.failing)
			}
			if run.name != "k8s.KubeletSpecController" || run.message != `unknown field "maxPod"` {
				t.Errorf("found %+v", run)
			}
		})
	}
}

func TestAFailureThatAnotherLineQuotesIsNone(t *testing.T) {
	t.Parallel()
	quoting := `2026-12-29T23:59:00.000Z INFO applied {"label": "x controller failed {\"controller\": \"a.B\"}"}` + "\n"
	if runs := parseControllerLog(logOf("0 start") + quoting); len(runs) > 0 {
		t.Errorf("found %+v", runs)
	}
}

const apiCallEntry = "machined 2026/12/29 23:59:01 OK [/cosi.resource.State/Get] 91.2µs unary Success (content-type=application/grpc;talos-role=os:admin)\n"

func TestTheErrorOfABootTaskEndsAtTheNextEntryOfTheLog(t *testing.T) {
	t.Parallel()
	const failure = "[talos] task writeUserFiles (1/1): 2026/12/29 23:59:00 writeUserFiles failed, rebooting in 35 minutes. " +
		"You can use talosctl apply-config or talosctl edit mc to fix the issues, error:\n" +
		"1 error occurred:\n\t* file must exist: \"/etc/nothing\"\n"
	for _, next := range []string{
		"2026/12/29 23:59:01.000001 [talos] service[apid](Running): Health check successful\n",
		"2026/12/29 23:59:01.000001 machined OK [/machine.MachineService/Version] 1ms unary Success ()\n",
		apiCallEntry,
	} {
		task, message := parseBootLog(failure + next)
		if message = condense(errorList.ReplaceAllString(message, "")); task != "writeUserFiles" || message != `file must exist: "/etc/nothing"` {
			t.Errorf("before %q, found %q with %q", next, task, message)
		}
	}
}

// The polls of an installation fill the megabyte that Talos keeps within minutes.
func BenchmarkAFullBootLog(b *testing.B) {
	log := strings.Repeat(apiCallEntry, 1<<20/len(apiCallEntry))
	for b.Loop() {
		parseBootLog(log)
	}
}

func FuzzControllerLog(f *testing.F) {
	f.Add(logOf("0 start", "0.1 fail", "1 start"))
	f.Add("task a (1/1): a failed, rebooting in 1 minutes. error:\n{")
	f.Fuzz(func(t *testing.T, log string) {
		for _, run := range parseControllerLog(log) {
			if run.failures < 1 || run.failures > strings.Count(log, controllerFailed) || printable(run.name) != run.name {
				t.Errorf("found %+v", run)
			}
		}
		if task, message := parseBootLog(log); task == "" && message != "" {
			t.Errorf("the message %q has no task", message)
		}
	})
}
