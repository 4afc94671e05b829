package rollout

import (
	"context"
	"time"

	"github.com/talos-provision/provision/bmc/bmcreport"
)

// This file asks the BMC of a node that has not come back from its reboot.

// examineMachine leaves unknown what the BMC does not tell.
func (n *node) examineMachine(ctx context.Context) bmcreport.Reading {
	if n.r.o.BMC == nil {
		return bmcreport.Reading{}
	}

	reading, err := n.r.o.BMC.Examine(ctx, n.record.Node, bmcreport.AskWhyDown(n.record.Since))
	if err != nil {
		n.r.o.Log.Info("could not query the BMC for boot progress", "node", n.record.Node, "error", err)
	}

	return reading
}

// rebootWait is the time limit of a reboot, which the firmware's work extends (I30).
type rebootWait struct {
	bmcreport.Wait

	examined time.Time
}

func beginRebootWait(timeout time.Duration) *rebootWait {
	now := time.Now()

	return &rebootWait{Wait: bmcreport.Wait{Began: now, Timeout: timeout}, examined: now}
}

func (w *rebootWait) isReadingDue() bool {
	return time.Since(w.examined) >= bmcreport.ChooseInterval(w.Timeout)
}

// explainSilence announces what the BMC of a silent node reports, and extends the wait for it.
func (n *node) explainSilence(ctx context.Context, w *rebootWait) error {
	reading := n.examineMachine(ctx)
	w.examined = time.Now()
	w.Note(reading)

	evidence := reading.Describe()
	if reading.IsOff() {
		evidence = addEvidence("its BMC reports that it is powered off", reading)
	}

	if evidence == "" {
		return nil
	}

	end := w.Deadline()
	if reading.Update != "" || reading.Stage == bmcreport.InPOST {
		end = w.Limit()
	}

	return n.announceWait(ctx, evidence, end)
}
