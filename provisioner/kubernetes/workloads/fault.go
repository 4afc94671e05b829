package workloads

import (
	"cmp"
	"context"
	"regexp"
	"time"

	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/internal/wording"
)

// PodFault is a container that keeps crashing, or whose image cannot be pulled.
type PodFault struct {
	Namespace, Pod, Container, Node string
	// Reason is from the pod's status.
	Reason string
	// Time is that of its last failure.
	Time time.Time
	// ReadLog returns the end of its log, or "" if that is unavailable or must not be quoted. It is nil if it has not run.
	ReadLog func(context.Context) string
	// Values are those of its arguments and variables. After a revert, no machine config has them any more (I9).
	Values []string
	// LastError is set by ReadLastError.
	LastError string
}

// Error implements error.
func (f *PodFault) Error() string {
	return "the pod " + f.Namespace + "/" + f.Pod + " on " + f.Node + " keeps failing (" + f.Reason + ")" + f.Quote()
}

// Quote continues a text with the last error, if that is known.
func (f *PodFault) Quote() string {
	if f.LastError == "" {
		return ""
	}
	return "; it logs: " + f.LastError
}

// Command shows the whole error.
func (f *PodFault) Command() string {
	if f.ReadLog == nil {
		return wording.Command("kubectl", "describe", "pod", "--namespace", f.Namespace, f.Pod)
	}
	return wording.Command("kubectl", "logs", "--namespace", f.Namespace, f.Pod, "--container", f.Container)
}

// Redactor is a Talos API that removes the values of a node's machine config from a text.
type Redactor interface {
	Redact(ctx context.Context, host, message string) (string, error)
}

var anyLine = regexp.MustCompile(`\S`)

// ReadLastError needs a control plane, because only its config has the manifests. What cannot be redacted is dropped (I9).
func (f *PodFault) ReadLastError(ctx context.Context, talos Redactor, controlPlane string) {
	if f.ReadLog == nil {
		return
	}
	log := f.ReadLog(ctx)
	line := cmp.Or(wording.FindLastError(log), wording.FindLastLine(log, anyLine))
	if line == "" {
		return
	}
	line, err := talos.Redact(ctx, controlPlane, line)
	if err != nil {
		return
	}
	for _, value := range f.Values {
		line = secret.Hide(line, value, "[hidden]")
	}
	f.LastError = line
}
