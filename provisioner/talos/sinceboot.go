package talos

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"

	"github.com/talos-provision/provision/internal/memo"
)

// readyLine is logged once in a boot (siderolabs/talos, controllers/runtime/machine_status.go).
const readyLine = " machine is running and ready {"

// longestBackoff is more than the time between two attempts of a controller.
const longestBackoff = 2 * time.Minute

// configHistory is what a node tells about the configs of its current boot. It is zero for a role that may not read them.
type configHistory struct {
	// loaded is when the first one became active, and applied when the current one did.
	loaded, applied time.Time
	unchanged       bool
}

func readConfigHistory(ctx context.Context, c *session) configHistory {
	pointer := resource.NewMetadata(config.NamespaceName, config.MachineConfigType, config.ActiveID, resource.VersionUndefined)
	r, err := c.State().Get(ctx, pointer, state.WithGetUnmarshalOptions(state.WithSkipProtobufUnmarshal()))
	if err != nil {
		return configHistory{}
	}
	return configHistory{r.Metadata().Created(), r.Metadata().Updated(), r.Metadata().Version().Value() == 1}
}

// survivals spares each probe a megabyte of log, and lets a daemon remember a boot that the log has lost since.
var survivals = memo.Table[bool]{Keep: 365 * 24 * time.Hour, KeepFailure: time.Minute, Size: 20_000}

var errBeganLater = errors.New("the log does not show the failure at the boot")

// hasSurvivedBoot is false if that cannot be told (I14). A boot does not excuse a broken manifest, because the cluster lacks its
// objects however well the node works (I21).
func (r *Running) hasSurvivedBoot(ctx context.Context, c *session, run controllerRun, h configHistory) bool {
	if run.failures < persistentAttempts || run.isAPIOutage() || run.name == manifestController {
		return false
	}
	boot := cmp.Or(h.loaded, r.StatusChanged)
	key := memo.KeyOf(r.Host, boot.String(), r.Stage, strconv.FormatBool(r.Ready), run.name, run.message)
	survived, err := survivals.Get(key, func() (bool, error) {
		log, err := readLog(ctx, c, "controller-runtime", -1)
		if err == nil && !failsSinceBoot(log, run.name, h, r.Ready) {
			err = errBeganLater
		}
		return err == nil, err
	})
	if err != nil && !errors.Is(err, errBeganLater) { // one probe that has timed out must not fail those of the next minute
		survivals.Forget(key)
	}
	return survived
}

// failsSinceBoot reports whether a controller has failed without a break since before the node was first ready.
func failsSinceBoot(log, controller string, h configHistory, ready bool) bool {
	now := findRun(log, controller)
	bootLog, _, reachesBoot := strings.Cut(log, readyLine)
	atBoot := findRun(bootLog, controller)
	switch {
	case atBoot.failures == 0 || !atBoot.first.Equal(now.first):
		return false
	case !reachesBoot: // Talos keeps a megabyte, which a failing controller fills in a day or two
		return ready && h.unchanged && now.first.Sub(findLogStart(log)) < longestBackoff
	case h.unchanged:
		return true
	}
	// A later config may have caused the failure, or given the controller another reason.
	return atBoot.message == now.message && (h.applied.IsZero() || now.first.Before(h.applied))
}

func findRun(log, controller string) controllerRun {
	for _, run := range parseControllerLog(log) {
		if run.name == controller {
			return run
		}
	}
	return controllerRun{}
}

// findLogStart skips a line that has lost its beginning.
func findLogStart(log string) time.Time {
	for line := range strings.Lines(log) {
		if at, err := parseLogTime(line); err == nil {
			return at
		}
	}
	return time.Time{}
}
