package bmc

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// maxRetryAfter limits the pause that a BMC may ask for.
const maxRetryAfter = 30 * time.Second

// retryAfter reads the header Retry-After (RFC 9110 10.2.3) in seconds or as a date. Without it,
// the result is 0.
func retryAfter(h http.Header, now time.Time) time.Duration {
	v := strings.TrimSpace(h.Get("Retry-After"))
	if v == "" {
		return 0
	}
	if seconds, err := strconv.Atoi(v); err == nil {
		return min(max(time.Duration(min(seconds, 3600))*time.Second, 0), maxRetryAfter)
	}
	if at, err := http.ParseTime(v); err == nil {
		return min(max(at.Sub(now), 0), maxRetryAfter)
	}
	return 0
}

// taskDocument is a Task, or the answer of a task monitor.
type taskDocument struct {
	ID       link       `json:"@odata.id"`
	Type     text       `json:"@odata.type"`
	Monitor  link       `json:"TaskMonitor"`
	State    text       `json:"TaskState"`
	Status   text       `json:"TaskStatus"`
	Messages list[note] `json:"Messages"`
}

// taskEnds are the final states of a task in lower case (DSP2046, Task.TaskState), and whether it
// was successful. An interrupted task may continue.
var taskEnds = map[string]bool{"completed": true, "exception": false, "killed": false, "cancelled": false}

// follow waits until the BMC has done what it accepted with 202: until its task has ended, or until
// there returns true, because some tasks wait for the next boot (metal-operator#81). If the task
// failed, the error is a *refusal. If there is no monitor, nothing is known, and the caller reads
// the result back in any case.
func (c *Client) follow(ctx context.Context, a answer, there func(context.Context) bool) error {
	if a.status != http.StatusAccepted {
		return nil
	}
	monitor, after := monitorOf(a)
	if monitor == "" {
		return nil
	}
	c.ownTasks.Store(monitor, true)
	said := "reports no status"
	for {
		if err := sleep(ctx, max(after, c.cfg.Timeouts.Poll)); err != nil {
			return fmt.Errorf("%w; the task %s %s", err, monitor, said)
		}
		now, err := c.exchange(ctx, request{method: http.MethodGet, path: monitor})
		switch {
		case err != nil:
			if errors.Is(err, ErrUnreachable) && ctx.Err() == nil {
				after = 0
				continue // the time of the operation limits this
			}
			return fmt.Errorf("%w; the task %s %s", err, monitor, said)
		case now.status == http.StatusNotFound, now.status == http.StatusGone:
			c.ownTasks.Delete(monitor)
			return nil
		case now.status == http.StatusServiceUnavailable, now.status == http.StatusTooManyRequests:
		case !now.ok():
			return c.refuse(request{method: http.MethodGet, path: monitor}, now)
		default:
			done, task, err := c.taskEnded(monitor, now)
			if done || err != nil {
				c.ownTasks.Delete(monitor) // an iBMC uses the number again
				return err
			}
			said = c.secrets.scrub(task.String())
		}
		if there(ctx) {
			return nil
		}
		after = retryAfter(now.header, time.Now())
	}
}

// isOwnTask takes the path of a task or of its monitor.
func (c *Client) isOwnTask(path string) bool {
	_, isOwn := c.ownTasks.Load(path)

	return isOwn
}

// monitorOf finds where the BMC shows the progress of an accepted request. This is the header
// Location (DSP0266 12.2), or the task in the body (iBMC).
func monitorOf(a answer) (string, time.Duration) {
	monitor := localPath(a.header.Get("Location"))
	if monitor == "" {
		var task taskDocument
		if decode(a.body, &task) == nil && (task.State != "" || strings.Contains(string(task.Type), "#Task.")) {
			if monitor = string(task.Monitor); monitor == "" {
				monitor = string(task.ID)
			}
		}
	}
	return monitor, retryAfter(a.header, time.Now())
}

// taskEnded evaluates one answer of a monitor. The state in the body counts more than the status,
// because some monitors are the task itself and always answer 200 (iDRAC).
func (c *Client) taskEnded(monitor string, now answer) (bool, taskDocument, error) {
	var task taskDocument
	_ = decode(now.body, &task) // without a document, the status decides
	worked, ended := taskEnds[strings.ToLower(string(task.State))]
	switch {
	case !ended && task.State != "":
		return false, task, nil
	case !ended:
		return now.status != http.StatusAccepted, task, nil
	case worked && !strings.EqualFold(string(task.Status), "Critical"):
		return true, task, nil
	}
	return true, task, &refusal{path: monitor, task: string(task.State), notes: task.Messages, scrub: c.secrets.scrub}
}

// String describes a task that has not ended, for an error.
func (t taskDocument) String() string {
	if t.State == "" {
		return "has not finished"
	}
	said := "is " + string(t.State)
	for _, n := range t.Messages {
		if n.Message != "" {
			said += ": " + oneLine(string(n.Message), 300)
		}
	}
	return said
}
