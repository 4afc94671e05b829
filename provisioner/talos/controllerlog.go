package talos

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"
)

// The messages with which the COSI runtime frames each attempt of a controller
// (cosi-project/runtime, pkg/controller/runtime/internal/rruntime/run.go).
const (
	controllerStarting = " controller starting {"
	controllerFailed   = " controller failed {"
)

// recoveredAfter is how long a controller must run for its next failure to be a first one again.
const recoveredAfter = time.Minute

// controllerRun is the latest series of failed attempts of one controller. Its times are those of the node's clock.
type controllerRun struct {
	name, message string
	failures      int
	// began and failed frame the last failed attempt. restarted is the start of the next one, or zero.
	began, failed, restarted time.Time
	// first is the first failure of the series.
	first time.Time
}

// failing reports whether the controller is in its backoff, or in an attempt that has not outlasted the failed one.
func (r controllerRun) failing(now time.Time) bool {
	if r.failures == 0 || r.restarted.IsZero() {
		return r.failures > 0
	}
	running := now.Sub(r.restarted)
	return running > -time.Second && running < min(2*r.failed.Sub(r.began), recoveredAfter)
}

// parseControllerLog returns the controllers that have failed in a log of controller-runtime, sorted by name.
func parseControllerLog(log string) []controllerRun {
	if !strings.Contains(log, controllerFailed) {
		return nil
	}
	runs := map[string]controllerRun{}
	for line := range strings.Lines(log) {
		at, fields, failed, ok := parseAttempt(line)
		if !ok {
			continue
		}
		r := runs[fields.Controller]
		if r.name = fields.Controller; !failed {
			r.restarted = at
			runs[r.name] = r
			continue
		}
		if r.began = r.restarted; r.began.IsZero() { // the log begins within the attempt
			r.began = at
		}
		if at.Sub(r.began) > recoveredAfter {
			r.failures, r.began = 0, at
		}
		if r.failures == 0 {
			r.first = at
		}
		r.failures, r.failed, r.restarted, r.message = r.failures+1, at, time.Time{}, fields.Error
		runs[r.name] = r
	}
	var found []controllerRun
	for _, r := range runs {
		if r.failures > 0 {
			found = append(found, r)
		}
	}
	slices.SortFunc(found, func(a, b controllerRun) int { return strings.Compare(a.name, b.name) })
	return found
}

type logFields struct{ Controller, Error string }

var controllerName = regexp.MustCompile(`^[\w.\[\]/-]{1,200}$`)

// parseAttempt reads "TIME LEVEL MESSAGE {FIELDS}", if the message is the start or the failure of a controller.
func parseAttempt(line string) (at time.Time, fields logFields, failed, ok bool) {
	brace := strings.IndexByte(line, '{')
	head := line[:brace+1]
	if failed = strings.HasSuffix(head, controllerFailed); !failed && !strings.HasSuffix(head, controllerStarting) {
		return at, fields, false, false
	}
	at, err := parseLogTime(head)
	return at, fields, failed, err == nil && json.Unmarshal([]byte(line[brace:]), &fields) == nil && controllerName.MatchString(fields.Controller)
}

func parseLogTime(line string) (time.Time, error) {
	stamp, _, _ := strings.Cut(line, " ")
	return time.Parse("2006-01-02T15:04:05.000Z0700", stamp)
}

// bootTaskFailure matches what Talos logs before it waits for its reboot (pauseOnFailure in v1alpha1_sequencer_tasks.go).
// It begins with a literal, because a search for any other pattern would try each byte of the log.
var bootTaskFailure = regexp.MustCompile(`task (\w+) \(.* failed, rebooting in \d+ minutes\..*error:\n`)

// parseBootLog returns the task that has stopped the boot sequence in a log of machined, or "".
func parseBootLog(log string) (task, message string) {
	match := bootTaskFailure.FindStringSubmatchIndex(log)
	if match == nil {
		return "", ""
	}
	for line := range strings.Lines(log[match[1]:]) {
		if logEntry.MatchString(line) {
			break
		}
		message += logStamp.ReplaceAllString(line, "")
	}
	return log[match[2]:match[3]], message
}

// logEntry matches the first line of an entry of the sequencer, or of the API, which logs each call.
var logEntry = regexp.MustCompile(`\[talos\]|^(\S+ \S+ )?machined[ /]`)

var logStamp = regexp.MustCompile(`^\d{4}/\d\d/\d\d \d\d:\d\d:\d\d\.\d+ `)
