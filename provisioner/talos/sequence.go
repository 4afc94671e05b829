package talos

import (
	"context"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"google.golang.org/protobuf/proto"
)

// rebootMark is in the error with which a sequence asks for its reboot (RebootError in internal/app/machined/pkg/runtime).
const rebootMark = "unix.Reboot("

// AwaitUpgradeFailure follows a node that carries out an upgrade of the legacy API. It returns the error of that sequence,
// after the last lines of an installer that has failed. Talos reboots ten seconds later, and keeps neither.
// It returns an error if the connection or ctx ends first, as it does after every successful upgrade.
func (a Admin) AwaitUpgradeFailure(ctx context.Context, host string) (lines []string, err error) {
	const longestUpgrade = 2 * pullTimeout
	err = a.callWithin(ctx, longestUpgrade, host, func(ctx context.Context, c *session) error {
		redact := redactorFor(ctx, c, "")
		stream, err := c.MachineService().Events(ctx, &machine.EventsRequest{TailEvents: -1})
		for err == nil {
			var event *machine.Event
			if event, err = stream.Recv(); err != nil {
				break
			}
			if message := readUpgradeFailure(event); message != "" {
				lines = []string{redact.clean(message)}
				return nil
			}
		}
		return callError(ctx, "following the upgrade", host, err)
	})
	if err != nil || !installerExit.MatchString(lines[0]) {
		return lines, err
	}
	if output, _, _ := a.InstallerFailure(ctx, host); output != "" { // the node may be gone by now
		lines = append([]string{output}, lines...)
	}
	return lines, nil
}

// readUpgradeFailure returns "" for any other event.
func readUpgradeFailure(event *machine.Event) string {
	var sequence machine.SequenceEvent
	isSequence := strings.HasSuffix(event.GetData().GetTypeUrl(), "/"+string(proto.MessageName(&sequence)))
	if !isSequence || proto.Unmarshal(event.GetData().GetValue(), &sequence) != nil {
		return ""
	}
	failure := sequence.GetError()
	if failure.GetCode() != common.Code_FATAL || strings.Contains(failure.GetMessage(), rebootMark) {
		return ""
	}
	return failure.GetMessage()
}
