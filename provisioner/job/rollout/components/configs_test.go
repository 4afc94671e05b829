package components

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestOnlyAManifestThatMayStillArriveIsWaitedFor(t *testing.T) {
	t.Parallel()
	for waits, missing := range map[bool]*talos.MissingManifestsError{
		true:  {Names: []string{"cni"}},
		false: {Names: []string{"cni"}, Unparsable: []string{"cni"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			timeouts := guard.Timeouts{Call: time.Minute, Verify: 10 * time.Minute, Poll: 5 * time.Second, Stable: 3}
			r := &Runner{o: Options{Nodes: &manifestLab{err: missing}, Options: rollout.Options{Timeouts: timeouts}}}
			began := time.Now()
			err := node{r: r}.awaitManifests(t.Context())
			if took := time.Since(began); err == nil || !strings.Contains(err.Error(), "cni") || (took > time.Minute) != waits {
				t.Errorf("%+v after %v: %v", missing, took, err)
			}
		})
	}
}
