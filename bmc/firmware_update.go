package bmc

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/stmcginnis/gofish/schemas"
)

// mostTasks limits the tasks that are read one by one. A running one is among the newest.
const mostTasks = 12

// Task lists also have resets, event deliveries and BIOS configuration jobs. An update is known by one of these.
var (
	updateName    = regexp.MustCompile(`(?i)firmware|\bupdate\b|\bflash`)
	updateMessage = regexp.MustCompile(`^Update\.|FirmwareUpdate`)
)

// readUpdate looks for a firmware update that is running now. One that only waits for a reboot is none.
func (e *examination) readUpdate(ctx context.Context) bool {
	tasks, hasTasks := e.c.readTasks(ctx)
	if i := slices.IndexFunc(tasks, isRunningUpdate); i >= 0 {
		e.Update = e.c.plain(nameTask(tasks[i]))
	}

	if e.Update != "" {
		return true
	}

	hasOwnState := e.vendor.readUpdate != nil && e.vendor.readUpdate(ctx, e)

	return hasTasks || hasOwnState
}

// readTasks takes the collection from its fixed place below the TaskService (DSP2046, Task), which saves a request.
func (c *Client) readTasks(ctx context.Context) (tasks []json.RawMessage, isKnown bool) {
	if c.root.Tasks == "" {
		return nil, false
	}

	path := strings.TrimRight(string(c.root.Tasks), "/") + "/Tasks"
	if c.canExpand() {
		path += "?$expand=."
	}

	members, isKnown := c.readPages(ctx, path)
	for i, raw := range members {
		isLink := lookup(raw, "TaskState") == ""
		if isLink && i >= len(members)-mostTasks {
			raw = c.readDocument(ctx, linkAt(raw))
		}

		tasks = append(tasks, raw)
	}

	return tasks, isKnown && ctx.Err() == nil
}

// readPages returns the members of a collection as the BMC lists them. It asks once, because a power cycle waits for it.
func (c *Client) readPages(ctx context.Context, path string) (members []json.RawMessage, isWhole bool) {
	for range maxPages {
		var page pageDocument
		if _, err := c.fetch(ctx, request{method: http.MethodGet, path: path}, 1, &page); err != nil {
			return members, false
		}

		members = append(members, page.Members...)
		if page.NextLink == "" || string(page.NextLink) == path {
			return members, true
		}

		path = string(page.NextLink)
	}

	return members, false
}

func isRunningUpdate(raw json.RawMessage) bool {
	task := schema[taskDocument](raw)
	if !strings.EqualFold(string(task.State), string(schemas.RunningTaskState)) {
		return false
	}

	hasName := updateName.MatchString(lookup(raw, "Name"))
	hasTarget := strings.Contains(lookup(raw, "Payload", "TargetUri"), "/UpdateService")
	hasMessage := slices.ContainsFunc(*schema[list[json.RawMessage]](descend(raw, "Messages")), func(m json.RawMessage) bool {
		return updateMessage.MatchString(lookup(m, "MessageId"))
	})

	return hasName || hasTarget || hasMessage
}

func nameTask(raw json.RawMessage) string {
	name := lookup(raw, "Name")
	if name == "" {
		name = "task " + lookup(raw, "Id")
	}

	return addPercent(name, lookup(raw, "PercentComplete"))
}

func addPercent(name, percent string) string {
	if percent == "" {
		return name
	}

	return fmt.Sprintf("%s, at %s%%", name, percent)
}
