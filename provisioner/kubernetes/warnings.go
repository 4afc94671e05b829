package kubernetes

import (
	"context"
	"slices"
	"strings"
)

// warningsKey is the key of a *[]string in the context of a request.
type warningsKey struct{}

// warningCollector hands the API server's warnings to the requests that ask for them. client-go would print them to
// standard error, and disturb the board of a command.
type warningCollector struct{}

func (warningCollector) HandleWarningHeaderWithContext(ctx context.Context, _ int, _, text string) {
	if texts, asked := ctx.Value(warningsKey{}).(*[]string); asked && !slices.Contains(*texts, text) {
		*texts = append(*texts, text)
	}
}

// describeWarning returns a warning about an object. A warning can repeat values, like any other answer (I9).
func describeWarning(name, text string, quotable bool) string {
	if !quotable {
		text = warningWithoutValues(text)
	}
	if strings.Contains(text, "would violate PodSecurity") {
		text += "; if its pods are refused, give their namespace the label pod-security.kubernetes.io/enforce=privileged"
	}
	return "the Kubernetes API warns about " + name + ": " + text
}

func warningWithoutValues(text string) string {
	reasons := strings.Join(reasonsIn(text), ", ")
	return strings.TrimSpace(reasons + " (`kubectl apply --server-side --dry-run=server` " + showsAnswer + ")")
}
