package kubernetes

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// DeprecatedKind is a kind that a later version of Kubernetes does not have, and that a client still
// uses.
type DeprecatedKind struct {
	// Name is the name of the kind, such as podsecuritypolicies.v1beta1.policy.
	Name string
	// RemovedIn is the first minor version without the kind, such as 1.38.
	RemovedIn string
}

// metricDeprecated has the value 1 for each deprecated kind that a client has requested. It only knows
// the requests to the API server that answers, since its start
// (https://kubernetes.io/docs/reference/using-api/deprecation-guide/).
const metricDeprecated = "apiserver_requested_deprecated_apis"

// Deprecated returns the deprecated kinds that clients have used since the start of the API server.
func (c *Cluster) Deprecated(ctx context.Context) ([]DeprecatedKind, error) {
	body, err := c.requests.Get().AbsPath("/metrics").Do(ctx).Raw()
	if err != nil {
		return nil, c.publicFailure(ctx, "read the API server metrics", err)
	}
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("read the API server metrics: %w", err)
	}
	var kinds []DeprecatedKind
	for _, metric := range families[metricDeprecated].GetMetric() {
		labels := map[string]string{}
		for _, label := range metric.GetLabel() {
			labels[label.GetName()] = label.GetValue()
		}
		if removed := labels["removed_release"]; removed != "" && metric.GetGauge().GetValue() > 0 {
			name := strings.TrimSuffix(labels["resource"]+"."+labels["version"]+"."+labels["group"], ".")
			kinds = append(kinds, DeprecatedKind{Name: name, RemovedIn: removed})
		}
	}
	return kinds, nil
}
