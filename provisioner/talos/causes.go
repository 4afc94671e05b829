package talos

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/wording"
)

// FailureCauses returns the last error of the container runtime if that does not work, or else of each static pod that has
// exited, or else of a kubelet whose Node is not Ready.
// They are redacted for the active config, so the caller must ask before a rollback (I9).
func (a Admin) FailureCauses(ctx context.Context, host string) (causes []string, err error) {
	err = a.call(ctx, host, func(ctx context.Context, c *session) error {
		redact := redactorFor(ctx, c, "")
		add := func(source, line string) {
			if line != "" {
				causes = append(causes, source+" logs: "+shortenChain(redact.clean(line)))
			}
		}
		containers, errRuntime := listContainers(ctx, c)
		if errRuntime != nil {
			log, err := readLog(ctx, c, "cri", logTail)
			add("the container runtime", wording.FindLastLine(log, pluginLine))
			return err
		}
		pods, err := listStaticPods(ctx, c)
		configured := readConfigHistory(ctx, c).applied
		for _, pod := range pods {
			exit := pod.readRecentExit(ctx, c, containers)
			if exit.at.Before(configured) {
				continue
			}
			add(pod.Metadata.Name, wording.FindLastError(exit.log))
			if pod.Metadata.Name == string(APIServer) && len(causes) > 0 {
				break // the others exit without it
			}
		}
		if len(causes) == 0 {
			add("the kubelet", readKubeletError(ctx, c, configured))
		}
		return err
	})
	return causes, err
}

// readKubeletError explains a kubelet that runs, and whose Node is not Ready. The event of one that has crashed has its error.
func readKubeletError(ctx context.Context, c *session, since time.Time) string {
	var r Running
	if r.readServices(ctx, c) != nil || r.readKubernetes(ctx, c) != nil || !r.KubeletUp || r.Kubernetes.Ready || r.Kubernetes.Unregistered {
		return ""
	}
	log, _ := readLog(ctx, c, string(Kubelet), logTail) // the failure is reported without it
	return findCommonestError(log, since)
}

// Redact removes the values of the node's active config from a message of Kubernetes about the node, and shortens it.
func (a Admin) Redact(ctx context.Context, host, message string) (redacted string, err error) {
	err = a.call(ctx, host, func(ctx context.Context, c *session) error {
		config, err := readConfig(ctx, c)
		if err != nil {
			return callError(ctx, "reading the machine config", host, err)
		}
		redacted = shortenChain(newRedactor(config).clean(message))
		return nil
	})
	return redacted, err
}

// explainCrash improves the event of a crashed service. Talos quotes the last two lines of its log, which are escaped, and often
// the end of a stack trace or of a usage text. Only then is the log read, because it also has the errors of earlier processes.
func explainCrash(event string, readLog func() string) string {
	exit, quote, _ := strings.Cut(event, " (last log ")
	tail, err := strconv.Unquote(strings.TrimSuffix(quote, ")"))
	if err != nil {
		return event
	}
	line := wording.FindLastError(tail)
	if line == "" && indentedLine.MatchString(tail) {
		line = wording.FindLastFatal(readLog())
	}
	if line == "" {
		return event
	}
	return exit + " (last logged error: " + line + ")"
}
