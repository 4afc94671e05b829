package chaos_test

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/web"
)

// The exit statuses that matter here.
const (
	exitDone    = 0
	exitRefused = 3
)

// orderTime is how long an order may take before its process is killed, which it must bear (I8).
const orderTime = 35 * time.Second

// program is a build of provision.
type program struct {
	path string
	// asksFirst means that it has --wipe-volumes, --all-at-once and serve.installPoweredOn. An older
	// build is not told of these permissions, but they count for it too.
	asksFirst bool
}

// obey carries out the order of a step, and returns the command that says most about it.
func (s *site) obey(one step) *command {
	if one.verb != serve && one.verb != delegate {
		return s.do(s.arguments(one.order)...)
	}
	client, err := web.NewClient(web.Endpoint{Socket: s.path("state", "run.sock")})
	s.must(err)
	defer client.Close()
	daemon := s.begin("serve", "--log-level", "info")
	defer daemon.kill()
	idle := func() bool {
		ctx, cancel := context.WithTimeout(s.t.Context(), orderTime)
		defer cancel()
		runs, err := client.Runs(ctx)
		for _, r := range runs {
			if r.Finished.IsZero() && !r.Stopped {
				return daemon.ended(time.Millisecond)
			}
		}
		return err == nil || daemon.ended(time.Millisecond)
	}
	s.await(time.Second, orderTime, idle)
	if one.verb == delegate {
		return s.delegate(one.order)
	}
	for _, install := range []bool{false, true} {
		s.writeInventory(one.muddle, install)
		s.do("reload")
		s.await(1500*time.Millisecond, orderTime, idle)
	}
	return daemon
}

// delegate gives an order to the daemon, and makes a backup after it has switched the machine on.
func (s *site) delegate(o order) *command {
	m := s.Machines()[o.named[0]]
	resume, before := m.PausePOST(), m.BMC().PowerOns()
	c := s.begin(s.arguments(o)...)
	s.await(0, orderTime, func() bool { return m.BMC().PowerOns() > before || c.ended(time.Millisecond) })
	s.makeBackup()
	resume()
	c.ended(orderTime)
	c.kill()
	return c
}

// arguments returns the command line of an order.
func (s *site) arguments(o order) []string {
	args := []string{"--cluster", cluster, "--yes"}
	with := func(wanted bool, more ...string) {
		if wanted {
			args = append(args, more...)
		}
	}
	reinstalls := o.verb == reinstall || o.verb == delegate
	with(reinstalls, "--reinstall", names(o.named))
	with(reinstalls && o.only, "--node", names(o.named))
	with(o.verb == remove, "remove", names(o.named))
	with(o.dead, "--dead")
	with(o.dataLoss, "--accept-data-loss")
	with(o.wipeVolumes && s.program.asksFirst, "--wipe-volumes", "archive")
	with(o.allAtOnce && s.program.asksFirst, "--all-at-once")
	with(o.verb == upgrade, "upgrade", "--to", s.story.next)
	with(o.verb == upgrade && len(s.story.spares) > 0, "--exclude", names(s.story.all()[s.story.members():]))
	with(o.verb == upgrade && s.story.controlPlanes == 1, "--single-node")
	with(o.verb == upgrade && !s.story.removes(), "--no-drain", "--kubernetes-version", "v1.34.0")
	return args
}

func (s *site) begin(args ...string) *command {
	c := &command{t: s.t, program: s.program.path, args: slices.Concat(args, []string{"--config", s.ConfigFile()})}
	c.start()
	return c
}

// do runs a command to its end.
func (s *site) do(args ...string) *command {
	c := s.begin(args...)
	c.ended(orderTime)
	c.kill()
	return c
}

// status returns the exit status of a process that has ended, or -1 if it was killed.
func (c *command) status() int { return c.cmd.ProcessState.ExitCode() }

func (c *command) String() string { return "provision " + strings.Join(c.args[:len(c.args)-2], " ") }
