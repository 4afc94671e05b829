package bmc

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Vendors name their updates as they like, so these tables say what is harmless, and all else holds the power (I14, I30).
var (
	// idleStates are those of a task or a job that has ended, or that waits, such as for a reboot.
	idleStates = []string{
		// DSP2046, TaskState and JobState. An iDRAC shows a scheduled job as a task that is starting.
		"new", "starting", "pending", "suspended", "interrupted", "userintervention",
		"completed", "exception", "killed", "cancelled", "invalid",
		// The JobState of a DellJob.
		"scheduled", "readyforexecution", "downloaded", "waiting", "paused", "pendingactivation", "failed", "completedwitherrors",
	}

	harmlessNames = regexp.MustCompile(`(?i)^(` + strings.Join([]string{
		`Computer Reset`,                    // AMI
		`EventService\b.*`,                  // AMI
		`(Configure: |ConfigBIOS:)BIOS\..*`, // Dell, as a task and as a job; a boot override causes it
		`Power On|Power Off|Restart`,        // Lenovo's schedules
		`vmm (dis)?connect task`,            // Huawei's virtual media
	}, "|") + `)$`)

	// harmlessTargets are where a task's request may have gone (DSP2046, Task.Payload).
	harmlessTargets = regexp.MustCompile(`(?i)(` + strings.Join([]string{
		`/ComputerSystem\.Reset`,
		`/Systems/[^/]+(/Bios)?(/Settings|/Pending|/SD)?`,
		`/VirtualMedia/.*`,
		`/EventService/.*`,
	}, "|") + `)/?$`)
)

// readUpdate looks for a firmware update that is running now. One that only waits for a reboot is none.
func (e *examination) readUpdate(ctx context.Context) bool {
	hasTasks := e.findUpdate(ctx, e.c.root.Tasks, "Tasks")
	hasJobs := e.Update == "" && e.findUpdate(ctx, e.c.root.JobService, "Jobs")
	hasOwnState := e.Update == "" && e.vendor.readUpdate != nil && e.vendor.readUpdate(ctx, e)

	return e.Update != "" || e.UpdateUnread == "" && (hasTasks || hasJobs || hasOwnState)
}

// findUpdate reports whether the BMC has the collection.
func (e *examination) findUpdate(ctx context.Context, service link, collection string) bool {
	tasks, exists, err := e.c.readTasks(ctx, service, collection)
	e.noteUnread(err)

	if i := slices.IndexFunc(tasks, e.c.mayBeUpdate); i >= 0 {
		e.Update = e.c.plain(nameTask(tasks[i]))
	}

	return exists
}

// noteUnread takes the result of a request that could have shown an update.
func (e *examination) noteUnread(err error) {
	const longest = 300

	if err != nil && e.UpdateUnread == "" {
		e.UpdateUnread = e.c.printable(err.Error(), longest)
	}
}

func (c *Client) mayBeUpdate(task json.RawMessage) bool {
	if slices.Contains(idleStates, stateOf(task)) {
		return false
	}

	isOwn := c.isOwnTask(linkAt(task)) || c.isOwnTask(linkAt(task, "TaskMonitor"))
	hasName := harmlessNames.MatchString(lookup(task, "Name"))
	hasTarget := harmlessTargets.MatchString(lookup(task, "Payload", "TargetUri"))

	return !isOwn && !hasName && !hasTarget
}

func nameTask(raw json.RawMessage) string {
	name := lookup(raw, "Name")
	if name == "" {
		name = "task " + lookup(raw, "Id")
	}

	huawei := strings.TrimSuffix(lookup(raw, "Oem", "Huawei", "TaskPercentage"), "%")

	return addPercent(name, cmp.Or(lookup(raw, "PercentComplete"), huawei))
}

func addPercent(name, percent string) string {
	if percent == "" {
		return name
	}

	return fmt.Sprintf("%s, at %s%%", name, percent)
}
