package upgrade

import "testing"

// A resumed turn would silently skip a probe whose stored name it does not know.
func TestTheProbesKeepTheNamesThatRecordsStore(t *testing.T) {
	t.Parallel()
	for name, stored := range map[string]string{
		probeResolve: "resolve names", probePod: "start a pod", probeTraffic: "pass traffic to a pod", probeLookup: "look up a Service",
		probeKubelet: "serve its kubelet API", probeEvictions: "keep its pods", probePull: "pull from ",
	} {
		if name != stored {
			t.Errorf("%q has become %q", stored, name)
		}
	}
}
