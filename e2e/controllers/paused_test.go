package controllers_test

import (
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/provisioner/api"
)

// A leader is stopped for so long that another controller takes over. When it continues, it must
// notice this before it does anything to a machine.
func TestALeaderThatWakesUpLateDoesNothingMore(t *testing.T) {
	t.Parallel()
	for _, m := range some(moments()[1:], 1) {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, m.machine())
			leader, standby := l.pair()
			resume := m.pause(l)
			run := leader.run(api.RunRequest{Cluster: "demo"})
			l.state.await(m.name, m.at)
			leader.signal(syscall.SIGSTOP)
			l.awaitTakeover(standby)
			resume()
			l.state.awaitFinished(run)
			l.wakes(leader)
			l.well(1)
		})
	}
}

// If it continues while the other one works on the machine, both together must not do more to the
// machine than one would.
func TestALeaderThatWakesUpBesideAnotherLeavesItAlone(t *testing.T) {
	t.Parallel()
	for _, m := range some(moments(), 1) {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, m.machine())
			leader, standby := l.pair()
			resume := m.pause(l)
			run := leader.run(api.RunRequest{Cluster: "demo"})
			l.state.await(m.name, m.at)
			leader.signal(syscall.SIGSTOP)
			l.awaitTakeover(standby)
			leader.signal(syscall.SIGCONT)
			resume()
			l.state.awaitFinished(run)
			await(t, "it finds out that its session was lost", func() bool { return lost(leader) })
			leader.awaitStandby()
			l.well(1)
			if leads, what := standby.standing(); !leads {
				t.Errorf("%s leads no more: %s", standby.name, what)
			}
		})
	}
}

// It may also be stopped between two requests to a BMC. It must not send the second one.
func TestALeaderThatWakesUpWithinAnOrderToABMCDoesNotGiveIt(t *testing.T) {
	t.Parallel()
	l := newLab(t, moment{}.machine())
	leader, standby := l.pair()
	stopped := make(chan struct{})
	bmc := l.fleet.Machines()[0].BMC()
	bmc.Inject(redfishtest.Fault{ // this is requested right before the power is switched
		Method: http.MethodGet, Path: "/redfish/v1/Systems/1/ResetActionInfo", Times: 1,
		Action: redfishtest.Call(func(*redfishtest.Service) {
			leader.signal(syscall.SIGSTOP)
			// On a busy host, some threads run on after the signal, and would still read this answer.
			var info unix.Siginfo
			if err := unix.Waitid(unix.P_PID, leader.process.Process.Pid, &info, unix.WSTOPPED|unix.WEXITED|unix.WNOWAIT, nil); err != nil {
				t.Errorf("wait until the leader has stopped: %v", err)
			}
			close(stopped)
		}),
	})
	run := leader.run(api.RunRequest{Cluster: "demo"})
	<-stopped
	l.awaitTakeover(standby)
	l.state.awaitFinished(run)
	l.wakes(leader)
	l.well(1)
}

// wakes continues a controller that was stopped and has lost the site. It must go on standby and
// change nothing.
func (l *lab) wakes(c *controller) {
	l.t.Helper()
	effects, events := l.effects(), l.state.count()
	c.signal(syscall.SIGCONT)
	await(l.t, "it finds out that its session was lost", func() bool {
		return strings.Contains(c.log(), "etcd session was lost")
	})
	c.awaitStandby()
	if after := l.effects(); !slices.Equal(after, effects) {
		l.t.Errorf("after it woke up the BMCs got %q, before %q", after, effects)
	}
	if n := l.state.count(); n != events {
		l.t.Errorf("after it woke up there are %d events, before %d", n, events)
	}
}
