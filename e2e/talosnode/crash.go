package talosnode

import "fmt"

// orCrashed returns a service that was started. If it has a last log line, it has exited and waits for
// its restart. The words are those of runner/restart and runner/containerd in Talos'
// internal/app/machined/pkg/system.
func (s service) orCrashed(lastLog string) service {
	if lastLog == "" {
		return s
	}
	return service{s.id, stateWaiting, fmt.Sprintf(
		"Error running Containerd(%s), going to restart forever: task %q failed: exit code 1 (last log %q)", s.id, s.id, lastLog)}
}
