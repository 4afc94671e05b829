package lifecycle

// Health is how a node is now, as the daemon's probes see it. It is independent of State, which belongs to its last job.
type Health string

// The values of Health.
const (
	Healthy       Health = "Healthy"     // Talos answers as the expected machine, the Node is Ready, and a control plane's etcd member has a leader
	Degraded      Health = "Degraded"    // it runs, but one of these checks fails
	Down          Health = "Down"        // it is a member of its cluster, and its Talos does not answer
	Progressing   Health = "Progressing" // a job is changing it, so an outage is expected
	HealthUnknown Health = "Unknown"     // there is no current result
	NotMember     Health = "NotMember"   // it is not installed, or was removed
)

// Failing reports whether a node with this health needs a person.
func (h Health) Failing() bool { return h == Down || h == Degraded }

// Faulty is only the health of an event. It reports a hardware fault, with which the node keeps its health.
const Faulty Health = "Faulty"
