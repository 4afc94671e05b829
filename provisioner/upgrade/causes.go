package upgrade

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// readCauses continues an error about a node with the last errors of what has failed there. The node must still run the
// config that has failed, because only the values of the active one are redacted (I9).
func (n *node) readCauses(ctx context.Context, host string) string {
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	causes, _ := n.r.talos.FailureCauses(ctx, host) // the failure is reported without them
	if len(causes) > 0 {
		return "; " + strings.Join(causes, "; ")
	}
	status, _ := n.readNodeStatus(ctx)
	if reason := n.r.quoteRedacted(ctx, host, status.NotReady); reason != "" {
		return "; its Node is not Ready" + reason
	}
	return ""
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
	redacted, err := r.talos.Redact(ctx, host, message)
	if err != nil {
		return ""
	}
	return ": " + redacted
}
