package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// readCauses continues an error about a node with the last errors of what has failed there. The node must still run the
// config that has failed, because only the values of the active one are redacted (I9).
func (n *node) readCauses(ctx context.Context, host string) string {
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	causes, _ := n.r.o.Talos.FailureCauses(ctx, host)           // the failure is reported without them
	ctx, cancel = context.WithTimeout(ctx, n.r.o.Timeouts.Poll) // the API server may be what has failed, and the rollback is waiting
	defer cancel()
	status, _ := n.readNodeStatus(ctx)
	if reason := n.r.quoteRedacted(ctx, host, status.NotReady); reason != "" {
		causes = slices.Insert(causes, 0, "its Node is not Ready"+strings.TrimSuffix(reason, "."))
	}
	if len(causes) == 0 {
		return ""
	}
	return "; " + strings.Join(causes, "; ")
}

// addCauses completes the failure of a node that keeps its change.
func (n *node) addCauses(ctx context.Context, err error) error {
	if f, failed := errors.AsType[*failure](err); failed && (f.verdict == VerdictNotReady || f.verdict == VerdictComponent) {
		f.err = fmt.Errorf("%w%s", f.err, n.readCauses(ctx, n.record.Host))
	}
	return err
}

// quoteRedacted continues a text with a message of Kubernetes about a node. It is empty if the message cannot be redacted.
func (r *Runner) quoteRedacted(ctx context.Context, host, message string) string {
	if message == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()
	redacted, err := r.o.Talos.Redact(ctx, host, message)
	if err != nil {
		return ""
	}
	return ": " + redacted
}
