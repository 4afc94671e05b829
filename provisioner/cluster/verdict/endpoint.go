package verdict

import "slices"

// findEndpointFaults returns a warning, because the fault may be this host's alone, as with a split DNS. Without a working API
// server, other findings say why the endpoint is silent.
func (o Observation) findEndpointFaults() []Finding {
	if o.EndpointErr == nil || !slices.ContainsFunc(o.Nodes, o.hasWorkingAPI) {
		return nil
	}

	f := find(NoAPIRoute, "", "this host reaches Kubernetes neither at %s nor at a control plane, so drains will be refused", o.Endpoint)
	if o.Listed {
		f = find(EndpointDead, "", "the Kubernetes endpoint %s does not respond, so jobs will be refused: %v", o.Endpoint, o.EndpointErr)
	}

	return []Finding{f.about(o.Endpoint)}
}
