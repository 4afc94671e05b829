package redfishtest

import (
	"cmp"
	"net/http"
	"strconv"
	"time"
)

const taskServicePath = "/redfish/v1/TaskService"

// TaskRules describe writes that a BMC executes as tasks. It answers 202 with the Location of a
// task monitor (DSP0266 12.2). The monitor answers 202 until the work is done, and then like the
// write itself. The new values are shown when the task is done.
type TaskRules struct {
	// Resets, Patches and Media say which writes are tasks.
	Resets, Patches, Media bool
	// Lag is how long a task takes, in addition to the power's own lag.
	Lag time.Duration
	// RetryAfter is sent while the task runs, in seconds. Zero sends none.
	RetryAfter int
	// NoLocation sends no Location. Then only the resource itself shows when the work is done.
	NoLocation bool
	// Failure is the answer at the end of the task. Nothing is changed then.
	Failure Answer
	// State is the TaskState while the task runs. Empty means "Running". A task that is
	// "Interrupted" continues by itself (DSP2046, Task.TaskState).
	State string
	// UntilBoot executes the write at once, but the task runs until the machine boots, like the
	// configuration jobs of iDRACs (metal-operator#81).
	UntilBoot bool

	// name is empty for a task that is named after its number.
	name string
}

// configJob is what an iDRAC makes of a BIOS setting. Its name is from NVIDIA/libredfish, tests/mockups/dell.
var configJob = TaskRules{UntilBoot: true, name: "Configure: BIOS.Setup.1-1"}

// task is a write that is being executed.
type task struct {
	id    string
	rules TaskRules
	due   time.Time
	boots int // of the machine when the task began
	// ready is closed when the task may continue. nil means at once.
	ready <-chan struct{}
	// finish executes the write and returns the monitor's answer. The caller holds the lock.
	finish func() Answer
	// result is set when the task is done.
	result Answer
}

func (t *task) done() bool { return t.result.given() }

// state returns the TaskState of a task that is not done.
func (t *task) state() string {
	if t.rules.State != "" {
		return t.rules.State
	}
	return "Running"
}

// perhapsTask executes a write, or starts a task for it. The caller holds the lock.
func (s *Service) perhapsTask(x *exchange, usual bool, done Answer, work func()) Answer {
	rules := x.effect.task
	if rules == nil && usual {
		rules = &s.profile.Tasks
	}
	if rules == nil {
		work()
		return done
	}
	return s.startTask(*rules, nil, func() Answer {
		work()
		return done
	})
}

// resetTask starts a task for an accepted reset.
func (s *Service) resetTask(x *exchange, name string, t *transition) Answer {
	rules := s.profile.Tasks
	if x.effect.task != nil {
		rules = *x.effect.task
	}
	rules.name = "Computer Reset" // NVIDIA/libredfish, tests/mockups/nvidia_viking
	done := s.accepted(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.startTask(rules, t.done, func() Answer {
		if t.err != nil {
			return s.notSwitched()
		}
		return done
	})
}

// startTask returns the 202 answer. The caller holds the lock.
func (s *Service) startTask(rules TaskRules, ready <-chan struct{}, finish func() Answer) Answer {
	t := &task{
		id: strconv.Itoa(len(s.tasks) + 1), rules: rules, due: time.Now().Add(rules.Lag), boots: s.counts.powerOns, ready: ready, finish: finish,
	}
	if rules.Failure.given() {
		t.finish = func() Answer { return rules.Failure }
	}
	if rules.UntilBoot {
		done := t.finish()
		t.finish = func() Answer { return done }
	}
	s.tasks = append(s.tasks, t)
	return s.runningTask(t)
}

func (s *Service) runningTask(t *task) Answer {
	a := Answer{Status: http.StatusAccepted, Body: encode(s.taskDocument(t)), Header: map[string]string{}}
	if !t.rules.NoLocation {
		a.Header["Location"] = taskServicePath + "/TaskMonitors/" + t.id
	}
	if t.rules.RetryAfter > 0 {
		a.Header["Retry-After"] = strconv.Itoa(t.rules.RetryAfter)
	}
	return a
}

// settle finishes the tasks that are due, in their order. The caller holds the lock. Every read
// calls it first, so tasks need no timers.
func (s *Service) settle() {
	for _, t := range s.tasks {
		if t.done() || time.Now().Before(t.due) || t.rules.UntilBoot && t.boots == s.counts.powerOns {
			continue
		}
		if t.ready != nil {
			select {
			case <-t.ready:
			default:
				continue
			}
		}
		t.result = t.finish()
	}
}

func (s *Service) taskDocument(t *task) Document {
	d := Document{
		"@odata.id": taskServicePath + "/Tasks/" + t.id, "@odata.type": "#Task.v1_4_3.Task",
		"Id": t.id, "Name": cmp.Or(t.rules.name, "Task "+t.id), "TaskState": t.state(), "TaskStatus": "OK",
	}
	switch {
	case !t.done() && t.rules.NoLocation:
	case !t.done():
		d["TaskMonitor"] = taskServicePath + "/TaskMonitors/" + t.id
	case t.result.Status >= http.StatusBadRequest:
		d["TaskState"], d["TaskStatus"] = "Exception", "Critical"
	default:
		d["TaskState"] = "Completed"
	}
	return d
}

// taskOf returns the task of a request. The caller holds the lock.
func (s *Service) taskOf(x *exchange) *task {
	for _, t := range s.tasks {
		if t.id == x.id {
			return t
		}
	}
	return nil
}

func (s *Service) getTask(x *exchange) Answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.taskOf(x); t != nil {
		return found(s.taskDocument(t))
	}
	if x.id == updateTaskID && s.hasUpdateTask() {
		return found(s.describeUpdateTask())
	}
	return s.notFound(x)
}

func (s *Service) getTaskMonitor(x *exchange) Answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.taskOf(x)
	switch {
	case t == nil || t.rules.NoLocation:
		return s.notFound(x)
	case !t.done():
		return s.runningTask(t)
	}
	return t.result
}

func (s *Service) getTasks(*exchange) Answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	members := make([]string, len(s.tasks))
	for i, t := range s.tasks {
		members[i] = taskServicePath + "/Tasks/" + t.id
	}
	if s.hasUpdateTask() {
		members = append(members, taskServicePath+"/Tasks/"+updateTaskID)
	}
	return found(collection(taskServicePath+"/Tasks", "TaskCollection", members))
}

func (s *Service) getTaskService(*exchange) Answer {
	return found(Document{
		"@odata.id": taskServicePath, "@odata.type": "#TaskService.v1_1_4.TaskService",
		"Id": "TaskService", "Name": "Task Service", "ServiceEnabled": true, "Tasks": link(taskServicePath + "/Tasks"),
	})
}
