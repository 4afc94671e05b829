package machinecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/cli/statuscmd"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/job/outofband"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/power"
)

// bmcRun is a running `provision bmc` command.
type bmcRun struct {
	*outofband.Batch
	asJSON bool
	// printed has the indexes of the machines whose rows were printed while others had not answered yet.
	printed map[int]bool
}

// run does a job with the BMCs that the command line names, and calls show with the results.
func (c *bmcCommands) run(ctx context.Context, job outofband.Job, show func(*bmcRun) error) (err error) {
	s, err := c.Open()
	if err != nil {
		return err
	}
	targets, nodes, err := c.targets(ctx, s.Config)
	if c.asksDaemon(job) && statuscmd.LacksKeys(c.App, err) {
		return c.askDaemonForPower(ctx, s, err)
	}
	if err != nil {
		return err
	}
	r := &bmcRun{Batch: outofband.New(job, targets), asJSON: s.AsJSON}
	passwords := &passwordLog{read: c.Password}
	o := outofband.Options{
		Inventory: nodes, Configs: machineconfig.Source{Inventory: s.Config.Inventory}, Known: s.KnownMachines, BMCs: c.BMCs, Password: passwords.readPassword, Log: s.Log,
		Outlets:   s.Config.PowerDrivers.Open(),
		Power:     power.Limits{Parallel: s.Config.Power.Parallel, Window: s.Config.Power.Window},
		Meanwhile: func(work func()) { c.Meanwhile(func() string { return waitingText(r.Waiting()) }, work) },
	}
	switch asked := len(r.ToConfirm()); {
	case c.Flags.Yes:
	case c.Terminal:
		o.Confirm = func(ctx context.Context, asked []*outofband.Machine) error { return c.confirm(ctx, r, asked) }
	case asked > 0:
		return session.ExitWith(session.ExitRefused,
			fmt.Sprintf("%s would be %s, but there is no terminal to confirm: pass --yes", english.Plural(asked, "machine", ""), job.WillBe))
	}
	closeTrace, err := c.openTrace(&o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeTrace()) }()
	if job.WillBe != "" { // a closed terminal must not leave a machine off
		defer session.OutliveTerminal()()
	}
	if err := c.runPromptly(ctx, r, o); err != nil {
		return err
	}
	lacking := passwords.findCommonLack()
	if lacking != nil && c.asksDaemon(job) {
		if err := c.askDaemonForPower(ctx, s, lacking); !errors.Is(err, lacking) {
			return err
		}
	}
	if err := show(r); err != nil {
		return err
	}
	if len(c.given.addresses) > 0 { // the daemon only knows the nodes of the inventory
		return r.status(ctx)
	}
	if job.Action == outofband.PowerOn().Action {
		requestProbe(ctx, s, targets[0].Node.Cluster)
	}
	if remedy := c.AdviseDaemonHost(&s.Config); lacking != nil && remedy != "" && !c.asksDaemon(job) {
		session.Say(c.ErrOut, "Without the BMC password, %s\n", remedy)
	}
	return r.status(ctx)
}

// runPromptly keeps a silent BMC from delaying the power states of the others.
func (c *bmcCommands) runPromptly(ctx context.Context, r *bmcRun, o outofband.Options) error {
	if r.asJSON || r.Job.Action != outofband.PowerStatus().Action {
		return r.Run(ctx, o)
	}

	soFar := make([]outofband.Result, 0, len(r.Machines))
	for _, m := range r.Machines {
		soFar = append(soFar, m.Result)
	}

	var errEarly error

	stop := c.IfLate(func() { c.Interject(func() { errEarly = c.printEarlyRows(r, soFar) }) })
	err := r.Run(ctx, o)
	stop()

	return errors.Join(err, errEarly)
}

// requestProbe keeps a daemon from showing a machine as off until it next asks the BMC. It does not wait for the result.
func requestProbe(ctx context.Context, s *session.Session, cluster string) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	remote, err := s.Config.Daemon(ctx)
	if err != nil || remote == nil {
		return
	}
	defer remote.Close()

	_, _ = remote.Diagnose(ctx, cluster) // the probe covers the whole site, and goes on without this command
}

// asksDaemon reports whether the daemon's probes can stand in for a job.
func (c *bmcCommands) asksDaemon(job outofband.Job) bool {
	return job.Action == outofband.PowerStatus().Action && len(c.given.addresses) == 0
}

func (c *bmcCommands) askDaemonForPower(ctx context.Context, s *session.Session, cause error) error {
	return statuscmd.WithProbes(ctx, s, cause, func(remote *client.Client) error {
		r, err := readProbedPower(ctx, s, remote)
		if err != nil {
			return err
		}
		if err := c.printResults(r); err != nil {
			return err
		}
		return r.status(ctx)
	})
}

// passwordLog notes whether a command has got any BMC password.
type passwordLog struct {
	read    func(context.Context, inventory.BMC) (string, error)
	mu      sync.Mutex
	gotOne  bool
	lastErr error
}

func (p *passwordLog) readPassword(ctx context.Context, b inventory.BMC) (string, error) {
	password, err := p.read(ctx, b)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gotOne = p.gotOne || err == nil
	p.lastErr = err
	return password, err
}

// findCommonLack returns an error if every attempt has failed.
func (p *passwordLog) findCommonLack() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gotOne {
		return nil
	}
	return p.lastErr
}

// openTrace creates the file of --trace. Only its owner may read it, because it contains serials and addresses.
func (c *bmcCommands) openTrace(o *outofband.Options) (done func() error, err error) {
	if c.given.trace == "" {
		return func() error { return nil }, nil
	}
	f, err := os.OpenFile(c.given.trace, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err == nil {
		err = f.Chmod(0o600) // an existing file keeps its mode otherwise
	}
	if err != nil {
		return nil, session.UsageError("--trace: %v", err)
	}
	o.Trace = f
	return func() error {
		if err := f.Close(); err != nil {
			return session.ExitWith(session.ExitFailed, fmt.Sprintf("write the trace: %v", err))
		}
		return nil
	}, nil
}

// confirm asks the person about machines. It first lists those that were left out.
func (c *bmcCommands) confirm(ctx context.Context, r *bmcRun, asked []*outofband.Machine) error {
	for _, m := range r.Machines {
		if m.Result.Error != "" {
			session.Say(c.ErrOut, "%s skipped: %s\n", m.Name(), m.Result.Error)
		}
	}
	these := "This machine"
	if len(asked) > 1 {
		these = "These " + english.Plural(len(asked), "machine", "")
	}
	session.Say(c.ErrOut, "\n%s will be %s:\n", these, r.Job.WillBe)
	for _, m := range asked {
		for _, line := range describe(m) {
			session.Say(c.ErrOut, "  %s\n", line)
		}
	}
	session.Say(c.ErrOut, "Continue? Type yes: ")
	return c.AskYes(ctx)
}

// describe returns the lines for a machine in a question: its identity and power, and the hold if there is one.
func describe(m *outofband.Machine) []string {
	id := m.Identity
	words := strings.Join(strings.Fields(id.Vendor+" "+id.Model), " ")
	for _, fact := range []struct{ name, value string }{{"serial", id.Facts.Serial}, {"board", id.Facts.BoardSerial}} {
		if fact.value != "" {
			words += fmt.Sprintf(", %s %s", fact.name, fact.value)
		}
	}
	name := m.Name()
	if !m.AdHoc() {
		name += " at " + cmp.Or(m.Result.Outlet, m.BMC.Address)
	}
	name += " (" + strings.TrimPrefix(words+", now "+string(id.PowerState), ", ") + ")"
	lines := []string{name}
	if m.Result.Warning != "" {
		lines = append(lines, "  ANOTHER MACHINE: "+m.Result.Warning)
	} else if m.Unproven {
		lines = append(lines, "  UNPROVEN: this outlet may feed another machine; check the cabling")
	}
	if m.Update != "" {
		lines = append(lines, "  UPDATING: "+m.Update+"; a power cut can ruin the mainboard")
	}
	if m.Runs != "" {
		lines = append(lines, "  runs "+m.Runs)
	}
	if m.HoldUnknown != nil {
		return append(lines, "  MAY BE HELD: "+m.HoldUnknown.Error())
	}
	if m.Hold != nil {
		return append(lines, "  HELD: "+m.HeldText())
	}
	return lines
}

// status returns the error with the exit status of the command.
func (r *bmcRun) status(ctx context.Context) error {
	if ctx.Err() != nil {
		return session.ExitWith(session.ExitInterrupted, "interrupted: the command may have started on machines that are not marked done")
	}
	worst := session.ExitDone
	for _, m := range r.Machines {
		switch {
		case m.Result.Outcome == outofband.Failed:
			worst = session.ExitFailed
		case m.Result.Outcome == outofband.Refused && worst == session.ExitDone:
			worst = session.ExitRefused
		}
	}
	if worst == session.ExitDone {
		return nil
	}
	return session.ExitWith(worst, "")
}

// waitingText returns the line of progress that names the machines whose BMC has not answered yet.
func waitingText(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "waiting for the BMCs of " + session.FoldNames(names)
}
