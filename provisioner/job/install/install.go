package install

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// maintenanceGrace is how long the maintenance API of a node may still answer after the node took
// its config. Usually Talos closes it at once.
const maintenanceGrace = time.Minute

// unsureGrace is how long a node that may have taken its config gets to close its maintenance API.
// Then the config is sent again.
const unsureGrace = 10 * time.Second

// stageInstalled has the stages of a Talos that has booted its installation. A Talos that runs from
// memory during an installation has them too.
var stageInstalled = map[string]bool{"booting": true, "running": true}

// watch calls look at every poll until it returns a transition. After patience it calls late as
// well, which may fail the node. It is used after the power-on, when the node itself sends no
// request to wait for.
func (n *node) watch(ctx context.Context, patience time.Duration, look func(context.Context) (transition, error), late func() (transition, error)) (transition, error) {
	end := time.NewTimer(patience)
	defer end.Stop()
	poll := time.NewTicker(n.env.opts.PollInterval)
	defer poll.Stop()
	for {
		next, err := look(ctx)
		if ctx.Err() != nil {
			return transition{}, ctx.Err()
		}
		if err != nil || next.State != "" {
			return next, err
		}
		select {
		case <-ctx.Done():
			return transition{}, ctx.Err()
		case <-end.C:
			if next, err := late(); err != nil || next.State != "" {
				return next, err
			}
			end.Reset(n.env.opts.PollInterval)
		case <-n.trace.notify:
		case <-poll.C:
		}
	}
}

// diskBoot is the phase in which a node installs itself, and its firmware boots that installation.
type diskBoot struct {
	node    *node
	bmc     *bmcSession
	permits *permits
	waiting *waiting

	// correction is nil once it is sent. comparesLater means that the plan could not look for one.
	correction    *correction
	comparesLater bool

	wait              bmcreport.Wait
	installer         installerWatch
	lastSighting      sighting
	toldSilentInstall bool
	// searched is when the node was last looked for at all addresses.
	searched time.Time
	// endingBoot is the ID of the boot that this process has told to end.
	endingBoot string
}

// awaitInstall is the work of Configured. The node installs itself, reboots from its disk, and
// then accepts the cluster's certificate. Up to Talos 1.12 it does not answer before that.
func (db *diskBoot) awaitInstall(ctx context.Context) (transition, error) {
	n := db.node

	n.amend(func(r *store.Node) { r.ToldToWipe = time.Time{} }) // everything on its disk is new from now on
	patience := remaining(n.snapshot().Since, n.env.budgets().InstallTimeout)
	db.wait = bmcreport.Wait{Began: time.Now().Add(patience - n.env.budgets().InstallTimeout), Timeout: n.env.budgets().InstallTimeout}

	return n.watch(ctx, patience, db.lookInstalled, func() (transition, error) {
		if !db.wait.IsOver() {
			return transition{}, nil
		}

		return db.installFailed(ctx)
	})
}

func (db *diskBoot) tellReturn() error {
	if !db.node.trace.newReturn() {
		return nil
	}
	return db.node.tell("booted from the network again and was directed to its own disk")
}

// lookInstalled asks the node once. The zero transition means that it is not installed yet.
func (db *diskBoot) lookInstalled(ctx context.Context) (transition, error) {
	n := db.node

	if err := db.tellReturn(); err != nil {
		return transition{}, err
	}
	for _, host := range n.hosts() {
		running := n.admin.Inspect(ctx, host)
		if err := db.tellReturn(); err != nil { // it may have booted during a slow call
			return transition{}, err
		}
		switch {
		case running.Reached && n.env.fleet.IsNode(n.Node, running.Facts):
			return db.judgeInstalled(ctx, host, running)
		case running.Reached:
			db.noteSighting(sighting{what: fmt.Sprintf("at %s a different machine of the cluster responds: %s", host, n.env.fleet.Match(running.Facts).Reason)})
		case running.WrongPKI:
			if next, err := db.judgeUncertified(ctx, host); err != nil || next.State != "" {
				return next, err
			}
		case running.State == talos.Configured && running.Err != nil:
			// The node answers, but its certificate is for another address or another time.
			db.noteSighting(sighting{cause: api.CauseWrongPKI, hint: certificateHint, what: running.Err.Error()})
		}
	}
	if err := db.tellSilentInstall(ctx); err != nil {
		return transition{}, err
	}
	if n.IP == "" && time.Since(db.searched) >= searchPolls*n.env.opts.PollInterval {
		db.searched = time.Now()
		m, err := n.observe(ctx, observation.Target{})
		if err != nil {
			return transition{}, err
		}
		if m.System == observation.Configured {
			return db.judgeInstalled(ctx, m.Host, m.Running)
		}
	}
	return db.lookAtFormerHost(ctx)
}

// tellSilentInstall says once what may keep a node from answering after its config.
func (db *diskBoot) tellSilentInstall(ctx context.Context) error {
	n := db.node

	since := n.snapshot().Since
	if db.toldSilentInstall || time.Since(latest(since, db.lastSighting.at)) < silenceInterval {
		return nil
	}
	db.toldSilentInstall = true
	reading := db.bmc.examineMachine(ctx, since)
	if reading.IsBeforeBoot() {
		return n.tell(fmt.Sprintf("no response for %s: %s", silenceInterval, reading.Describe()))
	}
	if reading.IsOff() {
		return n.tell("no response, and its BMC reports that it is off: " + advisePowerOn(n.Node, n.run.cut.find(ctx, n.env, n.Cluster)))
	}
	deadline := since.Add(n.env.budgets().InstallTimeout).UTC().Format(time.TimeOnly + " MST")
	return n.tell(fmt.Sprintf("no response for %s: waiting until %s for its POST and its boot from the disk%s", silenceInterval, deadline, describeBootDisks(n.installing)))
}

// searchPolls is after how many PollIntervals a node without an ip is looked for everywhere again.
const searchPolls = 10

// certificateHint is the hint for a node whose certificate does not contain its address.
const certificateHint = "Talos lists the node's addresses in its certificate, except those in the cluster's pod and service subnets: compare the node's ip with the addresses and subnets of its machine config"

// judgeInstalled decides by what the node reports to an administrator.
func (db *diskBoot) judgeInstalled(ctx context.Context, host string, running talos.Running) (transition, error) {
	n := db.node

	if db.endingBoot != "" && cmp.Or(running.BootID, db.endingBoot) == db.endingBoot {
		return transition{}, nil
	}
	if db.comparesLater {
		return transition{}, db.compareLate(ctx)
	}
	if db.correction != nil {
		return transition{}, db.sendCorrection(ctx, host, running)
	}
	if waits := notInstalled(running); waits != "" {
		if err := db.watchInstaller(ctx, host); err != nil {
			return transition{}, err
		}
		if db.waiting.crashes = running.Crashes; len(running.Crashes) > 0 {
			db.noteSighting(sighting{what: db.waiting.withCrashes(waits)})
			return transition{}, db.waiting.tell(waits)
		}
		if news := db.noteSighting(sighting{what: waits}); news {
			return transition{}, n.tell("installing: " + waits)
		}
		return transition{}, nil
	}
	db.installer.output = ""
	if n.isFormer(running) {
		return transition{}, failed(api.CauseNotInstalled, "at %s it runs the installation that was to be wiped; nothing new was installed", host)
	}
	differs, err := db.differs(ctx, host, running)
	if err != nil {
		db.noteSighting(sighting{what: fmt.Sprintf("its disks could not be read: %v", err)})
		return transition{}, nil
	}
	if differs != "" {
		return transition{}, failed(api.CauseInstalledDiffers, "it is installed, but does not match the inventory: %s", differs)
	}
	through, err := db.proveFirmwareBoot(ctx, host, running)
	if err != nil || !through {
		return transition{}, err
	}
	if err := db.bmc.leaveNetworkBoot(ctx); err != nil {
		return transition{}, err
	}
	n.rememberAddress(host, running.Version)
	return transition{State: lifecycle.Installed, Message: fmt.Sprintf("Talos %s runs from %s at %s", running.Version, running.SystemDisk, host)}, nil
}

// notInstalled says why an installation is not complete, or returns "". Since Talos 1.13, the API
// answers while Talos installs itself and runs from memory.
func notInstalled(r talos.Running) string {
	switch {
	case !r.Install.Done() && r.Install.Error != "":
		return phaseText(r.Install.Phase) + ": " + r.Install.Error
	case !r.Install.Done():
		return phaseText(r.Install.Phase)
	case !stageInstalled[r.Stage]:
		return fmt.Sprintf("Talos is in stage %q", r.Stage)
	case r.SystemDisk == "":
		return fmt.Sprintf("Talos is in stage %q and runs from memory: it has no system disk", r.Stage)
	}
	return ""
}

// phaseTexts has a sentence for each phase of an unfinished installation that Talos reports.
var phaseTexts = map[string]string{
	"pending":            "the installation has not started",
	"installing":         "Talos is being written to the disk",
	"waiting-for-reboot": "Talos is on the disk and waiting to reboot",
	"failed":             "the installation failed",
}

func phaseText(phase string) string {
	return cmp.Or(phaseTexts[phase], "the installation is in phase "+phase)
}

// differs says how an installed node differs from the inventory, or returns "".
func (db *diskBoot) differs(ctx context.Context, host string, running talos.Running) (string, error) {
	n := db.node

	hostname, domain, _ := strings.Cut(n.config.Hostname(), ".") // Talos splits the name in the same way
	var list []string
	for _, c := range []struct{ what, want, got string }{
		{"Talos version", n.TalosVersion, running.Version},
		{"schematic", n.SchematicID, running.Schematic},
		{"hostname", hostname, running.Hostname},
		{"domain", domain, running.Domain},
	} {
		// An older Talos does not report every value.
		if c.want != "" && c.got != "" && c.want != c.got {
			list = append(list, fmt.Sprintf("%s is %s, not %s", c.what, c.got, c.want))
		}
	}
	disk, err := db.otherDisk(ctx, host, running)
	if disk != "" {
		list = append(list, disk)
	}
	kept, errKept := db.keptVolumes(ctx, host)
	return strings.Join(append(list, kept...), "; "), cmp.Or(err, errKept)
}

// otherDisk says that Talos is on another disk than its config selected, or returns "". The ID of a
// disk is compared first, because Linux may change the names of disks at each boot.
func (db *diskBoot) otherDisk(ctx context.Context, host string, running talos.Running) (string, error) {
	record := db.node.snapshot()
	if record.InstallDisk == "" {
		return "", nil
	}
	disks, err := db.node.admin.Disks(ctx, host)
	if err != nil {
		return "", err
	}
	system := slices.IndexFunc(disks, func(d talos.Disk) bool { return d.DevPath == running.SystemDisk })
	switch {
	case system >= 0 && record.InstallDiskID != "" && diskID(disks[system], disks) != "":
		if id := diskID(disks[system], disks); id != record.InstallDiskID {
			return fmt.Sprintf("system disk is %s (%s), not %s (%s)", running.SystemDisk, id, record.InstallDisk, record.InstallDiskID), nil
		}
	case running.SystemDisk != record.InstallDisk:
		return fmt.Sprintf("system disk is %s, not %s", running.SystemDisk, record.InstallDisk), nil
	}
	return "", nil
}

// judgeUncertified asks a host without a certificate, because it does not accept the cluster's. The
// node may be in maintenance again, or it may belong to another cluster.
func (db *diskBoot) judgeUncertified(ctx context.Context, host string) (transition, error) {
	n := db.node

	o := n.env.opts.Prober.Probe(ctx, host)
	switch o.State {
	case talos.Maintenance:
		if n.env.confirm(n.Node, o) != "" {
			return transition{}, nil // another machine, and this node may still come up
		}
		record := n.snapshot()
		since, unsure := time.Since(record.Since), step(record.Step) == stepUnsure
		if unsure && since < unsureGrace {
			return transition{}, nil
		}
		if unsure {
			return transition{State: lifecycle.Maintenance, Step: stepApplying, Message: "still in maintenance mode without its config; sending it again"}, nil
		}
		if since < maintenanceGrace {
			return transition{}, nil
		}
		return transition{}, failed(api.CauseMaintenanceAgain, "it accepted its machine config and is in maintenance mode again at %s", host)
	case talos.Configured:
		db.noteSighting(sighting{cause: api.CauseWrongPKI, what: fmt.Sprintf("the Talos at %s does not accept the talosconfig certificate", host)})
	case talos.Unreachable:
	}
	return transition{}, nil
}

// sighting is what was last seen of a node that installs itself.
type sighting struct {
	what  string
	at    time.Time
	cause api.Cause // empty means that the installation takes too long
	hint  string    // empty means the usual hint of the cause
}

// noteSighting stores what is seen now. It reports whether this differs from the last time.
func (db *diskBoot) noteSighting(s sighting) (news bool) {
	news = s.what != db.lastSighting.what
	s.at = time.Now()
	db.lastSighting = s
	return news
}

func (s sighting) isCurrent(now time.Time, poll time.Duration) bool {
	return now.Sub(s.at) <= silentPolls*poll
}

// text says what was seen, and how long ago if the node has been silent since.
func (s sighting) text(now time.Time, poll time.Duration) string {
	if s.isCurrent(now, poll) {
		return s.what
	}
	return fmt.Sprintf("no response for %s; last status at %s: %s", now.Sub(s.at).Round(time.Second), s.at.UTC().Format(time.TimeOnly+" MST"), s.what)
}

// silentPolls is after how many PollIntervals without an answer a node counts as silent.
const silentPolls = 10

// lastWords returns what the node's own log says about the installation, if the node answers.
func (db *diskBoot) lastWords(ctx context.Context) string {
	for _, host := range db.node.hosts() {
		if words, err := db.node.admin.LastWords(ctx, host); err == nil && words != "" {
			return "; its log says: " + words
		}
	}
	return ""
}

// installFailed returns the failure after the install timeout. It says how far the installation
// came.
func (db *diskBoot) installFailed(ctx context.Context) (transition, error) {
	n := db.node

	timeout, seen := n.env.budgets().InstallTimeout, db.lastSighting
	last := seen.text(time.Now(), n.env.opts.PollInterval)
	isCurrent := seen.isCurrent(time.Now(), n.env.opts.PollInterval)
	switch {
	case seen.cause != "" && isCurrent: // otherwise it has been silent since, and may be elsewhere
		return transition{}, &Failure{Cause: seen.cause, Err: fmt.Errorf("after %s: %s", timeout, last), Hint: seen.hint}
	case db.installer.output != "":
		return transition{}, db.installerFailed()
	case seen.what != "" && isCurrent && !n.trace.observed().returned:
		logged := db.lastWords(ctx)
		f := failed(api.CauseNotInstalled, "after %s: %s%s", timeout, last, logged)
		f.Hint = adviseStuckInstaller(n.Node, logged)
		return transition{}, f
	}

	return db.explainSilentInstall(ctx, last)
}

// explainSilentInstall asks the BMC before it blames the boot order. The zero transition means that the node gets more time.
func (db *diskBoot) explainSilentInstall(ctx context.Context, last string) (transition, error) {
	n := db.node

	timeout := n.env.budgets().InstallTimeout

	signers := findSigners(n, timeout)
	if signers == signersComing {
		return transition{}, nil
	}

	reading := db.bmc.examineMachine(ctx, n.snapshot().Since, bmcreport.TopicBootOrder)
	db.wait.Note(reading)

	switch {
	case !db.wait.IsOver():
		return transition{}, n.tell(fmt.Sprintf("waiting until %s at most: %s", db.wait.Limit().UTC().Format(time.TimeOnly+" MST"), reading.Describe()))
	case reading.IsBeforeBoot():
		f := failed(api.CauseNotInstalled, "it accepted its machine config, and has not booted since; %s", reading.Describe())
		f.Hint = adviseOnFirmware(n, reading) + "; once it boots, " + advice.Install.Of(n.Cluster).Inline() + " continues"
		f.inFirmware = true
		return transition{}, f
	case reading.IsOff():
		f := failed(api.CauseNotInstalled, "%s", appendClause("it accepted its machine config, and its BMC now reports that it is off", reading.Describe()))
		f.Hint = advisePowerOn(n.Node, n.run.cut.find(ctx, n.env, n.Cluster))
		return transition{}, f
	}

	seen := db.lastSighting
	disks := appendClause(appendClause(describeBootDisks(n.installing), reading.Describe()), reading.DescribeBootOrder())
	f := failed(api.CauseNotInstalled, "it accepted its machine config and was unreachable at %s for %s%s", strings.Join(n.hosts(), " and "), timeout, disks)
	otherwise := "if it is Talos, the screen shows what it lacks, such as its network or its installer image: fix that, and run `" + reinstallCommand(n.Node, Request{}) + "`"
	switch {
	case n.trace.observed().returned:
		f = failed(api.CauseNetworkAgain, "it booted from the network again after its install, and never responded from its disk in %s%s", timeout, disks)
		otherwise = "to keep the network first, give the node a localBoot that its firmware understands"
	case seen.what != "":
		f = failed(api.CauseNotInstalled, "after %s: %s%s", timeout, last, disks)
	}
	f.Hint = adviseBootOrder(n) + "; " + otherwise + "; " + n.run.cut.find(ctx, n.env, n.Cluster).advisePowerCut(n.Node)
	if n.env.mayChangeAddress(n.Node, n.config) {
		f.Hint = adviseReservation(n.Node, n.bootMAC()) + ", and continue with " + advice.Install.Of(n.Cluster).Inline() + "; otherwise " + f.Hint
	}
	lacksSigners := signers == signersAbsent && n.env.knowsNoEtcd(n.Cluster)
	if signers == signersFailed || lacksSigners {
		f.Hint = "fix the control planes first, because a worker only responds once one of them has signed its certificate; if it is still silent then, " + f.Hint
	}
	return transition{}, f
}
