package bmc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
)

const (
	// mostTasks limits the members of a list that are read one by one. A running one is among the newest, and those are at
	// one of the list's ends.
	mostTasks = 24
	// taskTries is small, because a power cycle waits for the answer.
	taskTries = 3
)

// readTasks returns the members of the collection Tasks of the TaskService, or Jobs of the JobService. It returns what it could
// read together with an error. exists is false for a BMC without that collection.
func (c *Client) readTasks(ctx context.Context, service link, collection string) (tasks []json.RawMessage, exists bool, err error) {
	if service == "" {
		return nil, false, nil
	}

	members, err := c.listTasks(ctx, string(service), collection)
	if isAbsent(err) {
		return nil, false, nil
	}

	var links []string

	for _, raw := range members {
		if stateOf(raw) != "" {
			tasks = append(tasks, raw)
		} else if path := linkAt(raw); path != "" {
			links = append(links, path)
		}
	}

	if len(links) > mostTasks {
		links = slices.Delete(links, mostTasks/2, len(links)-mostTasks/2)
	}

	for _, path := range slices.Backward(links) {
		raw, errTask := c.readIfPresent(ctx, path) // a task may be deleted as soon as it ends
		if raw != nil {
			tasks = append(tasks, raw)
		}

		err = cmp.Or(err, errTask)
	}

	return tasks, true, err
}

// listTasks first tries the collection's standard place below its service (DSP2046), which saves a request.
func (c *Client) listTasks(ctx context.Context, service, collection string) ([]json.RawMessage, error) {
	path := strings.TrimRight(service, "/") + "/" + collection

	if c.canExpand() {
		if members, err := c.readPages(ctx, path+"?$expand=.", 1); err == nil {
			return members, nil
		}
	}

	members, errList := c.readPages(ctx, path, taskTries)
	if !isAbsent(errList) {
		return members, errList
	}

	document, err := c.readIfPresent(ctx, service)
	if err != nil {
		return nil, err
	}

	if linked := linkAt(document, collection); linked != "" && !samePath(linked, path) {
		return c.readPages(ctx, linked, taskTries)
	}

	return nil, errList
}

// readPages returns the members of a collection as the BMC lists them.
func (c *Client) readPages(ctx context.Context, path string, tries int) (members []json.RawMessage, err error) {
	for range maxPages {
		var page pageDocument
		if _, err := c.fetch(ctx, request{method: http.MethodGet, path: path}, tries, &page); err != nil {
			return members, err
		}

		members = append(members, page.Members...)
		if page.NextLink == "" || string(page.NextLink) == path {
			return members, nil
		}

		path = string(page.NextLink)
	}

	return members, errTooMany
}

// readIfPresent returns neither a document nor an error for a resource that the BMC does not have.
func (c *Client) readIfPresent(ctx context.Context, path string) (raw json.RawMessage, err error) {
	if path == "" {
		return nil, nil
	}

	if _, err := c.fetch(ctx, request{method: http.MethodGet, path: path}, taskTries, &raw); err != nil && !isAbsent(err) {
		return nil, err
	}

	return raw, nil
}

// isAbsent reports whether the BMC has said that it lacks a resource, and has not only failed to show it.
func isAbsent(err error) bool {
	r, isRefusal := errors.AsType[*refusal](err)
	if !isRefusal {
		return false
	}

	absent := []int{http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusGone, http.StatusNotImplemented}

	return slices.Contains(absent, r.status) || errors.Is(r, ErrLicence)
}

// stateOf returns the state of a task or a job in lower case.
func stateOf(task json.RawMessage) string {
	return strings.ToLower(cmp.Or(lookup(task, "TaskState"), lookup(task, "JobState")))
}
