package chaos_test

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
)

// The exit statuses that matter here.
const (
	exitDone    = 0
	exitUsage   = 2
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
	// drains means that a reinstallation needs a Kubernetes API, or --no-drain.
	drains bool
}

// obey carries out the order of a step. It returns the command that says most about it, and the plan that a
// person was shown.
func (s *site) obey(one step) (*command, []planned) {
	if one.verb != serve && one.verb != delegate {
		shown := s.plan(one.order)
		return s.do(s.arguments(one.order)...), shown
	}
	daemon := s.serve()
	defer daemon.kill()
	s.awaitIdle(daemon, time.Second)
	if one.verb == delegate {
		shown := s.plan(one.order)
		return s.delegate(one.order), shown
	}
	if one.resumes {
		s.do("resume", "--cluster", cluster)
	}
	for _, install := range []bool{false, true} {
		s.writeInventory(one.muddle, install)
		s.do("reload")
		s.awaitIdle(daemon, 1500*time.Millisecond)
	}
	return daemon, nil
}

func (s *site) serve() *command { return s.begin("serve", "--log-level", "info") }

// awaitIdle returns when a daemon has answered and had no run for some time, or has ended.
func (s *site) awaitIdle(daemon *command, steady time.Duration) {
	client, err := client.New(client.Endpoint{Socket: s.path("state", "run.sock")})
	s.must(err)
	defer client.Close()
	s.await(steady, orderTime, func() bool {
		ctx, cancel := context.WithTimeout(s.t.Context(), orderTime)
		defer cancel()
		runs, err := client.Runs(ctx)
		busy := slices.ContainsFunc(runs, func(r api.RunInfo) bool { return r.Finished.IsZero() && !r.Stopped })
		return err == nil && !busy || daemon.ended(time.Millisecond)
	})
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
	with(o.reinstalls(), "--reinstall", names(o.named))
	with(o.reinstalls() && o.only, "--node", names(o.named))
	with(o.reinstalls() && s.program.drains && !s.story.needsKubernetes(), "--no-drain")
	with(o.verb == remove, "remove", names(o.named))
	with(o.dead, "--dead")
	with(o.dataLoss, "--accept-data-loss")
	var volumes []string
	if o.wipeVolumes {
		volumes = append(volumes, "archive")
	}
	if o.wipeCeph {
		volumes = append(volumes, cephLabel)
	}
	with(len(volumes) > 0 && s.program.asksFirst, "--wipe-volumes", strings.Join(volumes, ","))
	with(o.allAtOnce && s.program.asksFirst, "--all-at-once")
	with(o.verb == upgrade, "upgrade", "--to", s.story.next)
	with(o.verb == upgrade && len(s.story.spares) > 0, "--exclude", names(s.story.all()[s.story.members():]))
	with(o.verb == upgrade && s.story.controlPlanes == 1, "--single-node")
	with(o.verb == upgrade && !s.story.needsKubernetes(), "--no-drain", "--running-kubernetes", "v1.34.0")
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

// succeed runs a command without which the story makes no sense.
func (s *site) succeed(args ...string) {
	s.t.Helper()
	if c := s.do(args...); c.status() != exitDone {
		s.t.Fatalf("status %d of %s:\n%s", c.status(), c, c.output())
	}
}

// status returns the exit status of a process that has ended, or -1 if it was killed.
func (c *command) status() int { return c.cmd.ProcessState.ExitCode() }

func (c *command) String() string { return "provision " + strings.Join(c.args[:len(c.args)-2], " ") }
