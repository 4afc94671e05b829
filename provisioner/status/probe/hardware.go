package probe

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/inventory"
)

// This file reads the health of the machines whose nodes run.

const (
	// hardwareInterval is long, because frequent checks have crashed iDRACs (bb-Ricardo/check_redfish#67).
	hardwareInterval = time.Hour
	// volumeInterval is for a machine whose boot is stuck at a volume.
	volumeInterval = 10 * time.Minute
	// hardwareDelay leaves the BMCs to the jobs that a daemon resumes, and spares them a daemon that keeps restarting.
	hardwareDelay = time.Minute
	// parallelChecks leaves most turns to the BMCs of silent nodes.
	parallelChecks = 8
)

// hardwareCheck is the last reading that knew the faults of a machine.
type hardwareCheck struct {
	bmcreport.Reading

	// asked is also set by an attempt that has failed.
	asked time.Time
	// unknownKey says why that attempt has not trusted the key of the BMC, or is "". pin is the fingerprint that it expected.
	unknownKey, pin string
	// isRejected means that the BMC has rejected the login of that attempt, or a later one of a plan or a job.
	isRejected bool
}

// checkHardware starts the readings that are due. On request, it repeats those with a fault, which may have been repaired.
// A failed volume does not wait for its turn, because the BMC may name the drive.
func (p *Prober) checkHardware(ctx context.Context, onRequest bool) (answers []<-chan struct{}) {
	isEarly := time.Since(p.began) < hardwareDelay

	for _, n := range p.nodes {
		if n.silent() {
			p.bmcs.expireHardware(n.ID())
		}

		if !n.Answers() || n.InJob || n.Known.Hold != nil || n.BMC.Address == "" {
			continue
		}

		if n.isRejected {
			p.bmcs.noteRejection(n.ID())

			continue
		}

		isDue, isAwaited := p.bmcs.recallHardware(n.ID()).isDue(n, isEarly, onRequest)
		if !isDue {
			continue
		}

		if answered := p.bmcs.readHardware(ctx, n.Node, p.from.BMC); answered != nil && isAwaited {
			answers = append(answers, answered)
		}
	}

	return answers
}

// isDue reports whether the next check of a node is due. The sweep waits for one that may end a finding.
func (last hardwareCheck) isDue(n *node, isEarly, onRequest bool) (isDue, isAwaited bool) {
	lacksVolume := n.Running.Stall.IsAtVolume()
	isRepeated := onRequest && (len(last.Faults) > 0 || lacksVolume || last.unknownKey != "")
	isCorrected := last.isRejected || last.unknownKey != "" && last.pin != n.BMC.Fingerprint
	isOld := !isEarly && time.Since(last.asked) >= hardwareInterval || lacksVolume && time.Since(last.asked) >= volumeInterval

	isAwaited = isRepeated || isCorrected

	return isAwaited || isOld, isAwaited
}

func (c *bmcCache) readHardware(ctx context.Context, n inventory.Node, dial dialBMC) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.start(ctx, "hardware of "+n.ID(), c.checkTurns, func(ctx context.Context) {
		var reading bmcreport.Reading

		client, err := dial(ctx, n)
		isRejected := errors.Is(err, bmc.ErrUnauthorized)

		if err == nil {
			reading, err = client.Examine(ctx, bmcreport.Ask(bmcreport.TopicFaults))
			_ = client.Close(ctx) // a failed logout does not change the answer
		}

		c.mu.Lock()
		defer c.mu.Unlock()

		check := c.hardware[n.ID()]
		check.asked = time.Now()
		check.unknownKey = describeUnknownKey(n.BMC, err)
		check.pin = n.BMC.Fingerprint
		check.isRejected = isRejected
		if reading.Knows(bmcreport.TopicFaults) { // silence is no repair (I14)
			check.Reading = reading
		}
		c.hardware[n.ID()] = check
	})
}

// noteRejection makes a check due as soon as the node has another password.
func (c *bmcCache) noteRejection(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	check := c.hardware[id]
	check.isRejected = true
	check.unknownKey = "" // that BMC would have got no password
	c.hardware[id] = check
}

// noteHardware keeps what the BMC has said about a running node. During a hold, no check could tell that its login or its
// key has been corrected.
func (p *Prober) noteHardware(n *node) {
	check := p.bmcs.recallHardware(n.ID())
	n.hardware, n.bmcKey, n.bmcLogin = check.Reading, "", ""

	if n.Known.Hold != nil || n.BMC.Address == "" || p.isOfCommand() {
		return
	}

	n.bmcKey = check.unknownKey
	n.bmcLogin = n.describeLogin(n.isRejected || check.isRejected && !n.InJob)
}

func (c *bmcCache) recallHardware(id string) hardwareCheck {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.hardware[id]
}

// expireHardware makes a faulty machine due when its node is back, because it may be down for its repair.
func (c *bmcCache) expireHardware(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if check := c.hardware[id]; len(check.Faults) > 0 {
		c.hardware[id] = hardwareCheck{}
	}
}
