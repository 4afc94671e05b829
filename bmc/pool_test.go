package bmc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

const blades = 12

// enclosure returns a BMC for twelve machines. "1" is the system of the BMC's own board.
func enclosure(t *testing.T, serve func(*testing.T, redfishtest.Config) *redfishtest.Service) (*redfishtest.Service, []Config) {
	t.Helper()
	h := hardware(redfishtest.Generic())
	h.SessionLimit = 2 // a second one would be seen, not refused
	for i := 2; i <= blades; i++ {
		h.Extra = append(h.Extra, redfishtest.Blade(fmt.Sprintf("Blade%d", i), redfishtest.Hardware{Serial: fmt.Sprintf("SERIAL%d", i)})...)
	}
	s := serve(t, h)
	machines := make([]Config, blades)
	for i := range machines {
		machines[i] = configFor(t, s)
		machines[i].CAFile = machines[0].CAFile
		machines[i].System = "1"
		if i > 0 {
			machines[i].System = fmt.Sprintf("Blade%d", i+1)
		}
	}
	return s, machines
}

// all calls do for every machine at the same time.
func all(machines []Config, do func(i int, cfg Config)) {
	var group sync.WaitGroup
	for i, cfg := range machines {
		group.Go(func() { do(i, cfg) })
	}
	group.Wait()
}

// I10: a BMC gets one session and one request at a time, however many machines it has and however
// their addresses are written. service checks this.
func TestI10MachinesBehindOneBMCShareItsSession(t *testing.T) {
	t.Parallel()
	s, machines := enclosure(t, service)
	bare := strings.TrimPrefix(s.URL(), "https://")
	var pool Pool
	ready := make(chan struct{})
	var identified sync.WaitGroup
	identified.Add(blades)
	go func() { identified.Wait(); close(ready) }()
	all(machines, func(i int, cfg Config) {
		if i%2 == 1 {
			cfg.Address = bare
		}
		c, err := pool.Dial(t.Context(), cfg)
		if err != nil {
			identified.Done()
			t.Error(err)
			return
		}
		id, err := c.Identify(t.Context())
		if err != nil || id.System != cfg.System {
			t.Errorf("%s is %+v, %v", cfg.System, id, err)
		}
		identified.Done()
		<-ready // nobody leaves before all are there
		if err := c.Close(t.Context()); err != nil {
			t.Error(err)
		}
		if _, err := c.PowerState(t.Context()); !errors.Is(err, ErrClosed) {
			t.Errorf("after its end: %v", err)
		}
	})
	if s.Logins() != 1 || s.OpenSessions() != 0 {
		t.Errorf("%d log-ins, %d sessions are open", s.Logins(), s.OpenSessions())
	}
}

// The inventory's values select the machine among those behind its BMC. It needs no system name.
func TestAUUIDAlonePicksTheSystem(t *testing.T) {
	t.Parallel()
	h := hardware(redfishtest.Generic())
	const uuid = "7a1e0000-0000-4000-8000-0cc47a00aa02"
	h.Extra = append(redfishtest.Blade("Blade2", redfishtest.Hardware{UUID: uuid}), redfishtest.Blade("Blade3", redfishtest.Hardware{UUID: "7a1e0000-0000-4000-8000-0cc47a00aa03"})...)
	cfg := configFor(t, service(t, h))
	if _, err := dial(t, cfg).Identify(t.Context()); !errors.Is(err, ErrAmbiguousSystem) {
		t.Errorf("without anything known: %v", err)
	}
	cfg.Expected.UUID = strings.ToUpper(uuid)
	c := dial(t, cfg)
	if id, err := c.Identify(t.Context()); err != nil || id.System != "Blade2" {
		t.Errorf("%+v, %v", id, err)
	}
	if systems, err := c.Systems(t.Context()); err != nil || !slices.Equal(systems, []string{"1", "Blade2", "Blade3"}) {
		t.Errorf("systems %v, %v", systems, err)
	}
}

// I10: a wrong password is tried once for all machines behind the BMC, also later. A different
// password is tried at once.
func TestI10ARefusedPasswordIsTriedOnceForAllMachines(t *testing.T) {
	t.Parallel()
	for name, basic := range map[string]bool{"session": false, "Basic authentication": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, machines := enclosure(t, service)
			if basic {
				s.Inject(redfishtest.Fault{Method: "POST", Path: sessionsPath, Action: redfishtest.Respond(404, "")})
			}
			var pool Pool
			wrong := func(i int, cfg Config) {
				cfg.Password = "wr0ng-Passw0rd"
				cfg.Insecure = i%2 == 0 // half of them share only the refusal, not the session
				if _, err := pool.Dial(t.Context(), cfg); !errors.Is(err, ErrUnauthorized) || strings.Contains(err.Error(), cfg.Password) {
					t.Errorf("error is %v", err)
				}
			}
			all(machines, wrong)
			wrong(0, machines[0])
			if _, err := pool.Dial(t.Context(), with(machines[0], "wr0ng-Passw0rd")); !errors.Is(err, ErrNotTried) {
				t.Errorf("error is %v", err)
			}
			if n := s.RefusedLogins(); n != 1 {
				t.Errorf("%d failed log-ins, want 1", n)
			}
			c, err := pool.Dial(t.Context(), machines[0])
			if err != nil {
				t.Fatal(err)
			}
			if err := c.Close(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

func with(cfg Config, password string) Config {
	cfg.Password = password
	return cfg
}

// A refusal is forgotten after some time, because the account may have been corrected on the BMC.
func TestARefusalIsForgottenAfterAWhile(t *testing.T) {
	t.Parallel()
	s := service(t, hardware(redfishtest.Generic()))
	cfg := with(configFor(t, s), "wr0ng-Passw0rd")
	var pool Pool
	dial := func() { _, _ = pool.Dial(t.Context(), cfg) }
	dial()
	for _, at := range pool.endpoints {
		for key, r := range at.refused {
			r.at = r.at.Add(-refusalHeld)
			at.refused[key] = r
		}
	}
	dial()
	dial()
	if n := s.RefusedLogins(); n != 2 {
		t.Errorf("%d failed log-ins, want 2", n)
	}
}

// A caller that waits for another's log-in makes its own when the other gives up. The BMC may still
// work on the abandoned request then.
func TestALogInOutlivesWhoeverBeganIt(t *testing.T) {
	t.Parallel()
	s, machines := enclosure(t, start)
	began, leave := make(chan struct{}), make(chan struct{})
	s.Inject(redfishtest.Fault{Method: "GET", Times: 1, Action: redfishtest.Call(func(*redfishtest.Service) { close(began); <-leave })})
	var pool Pool
	ctx, cancel := context.WithCancel(t.Context())
	gone := make(chan error)
	go func() {
		_, err := pool.Dial(ctx, machines[0])
		gone <- err
	}()
	<-began
	stays := make(chan error)
	go func() {
		c, err := pool.Dial(t.Context(), machines[1])
		if err == nil {
			_, err = c.PowerState(t.Context())
			err = errors.Join(err, c.Close(t.Context()))
		}
		stays <- err
	}()
	cancel()
	if err := <-gone; !errors.Is(err, context.Canceled) {
		t.Errorf("who left: %v", err)
	}
	close(leave)
	if err := <-stays; err != nil {
		t.Errorf("who stayed: %v", err)
	}
}

// A BMC that accepts connections but does not answer is asked once for all its machines.
func TestASilentBMCIsAskedOnce(t *testing.T) {
	t.Parallel()
	for name, scheme := range map[string]string{"in TLS": "https://", "in HTTP": "http://"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := listen(t)
			taken := make(chan net.Conn, 100)
			go func() {
				defer close(taken)
				for {
					conn, err := l.Accept()
					if err != nil {
						return
					}
					taken <- conn
				}
			}()
			timeouts := quick()
			timeouts.Dial = time.Second // everything else takes longer
			var pool Pool
			all(make([]Config, blades), func(int, Config) {
				cfg := Config{Address: scheme + l.Addr().String(), Username: testUser, Password: testPassword, Insecure: true, Timeouts: timeouts}
				_, err := pool.Dial(t.Context(), cfg)
				if !errors.Is(err, ErrUnreachable) {
					t.Errorf("error is %v", err)
				}
			})
			_ = l.Close()
			connections := 0
			for conn := range taken {
				connections++
				_ = conn.Close()
			}
			if connections != 1 {
				t.Errorf("%d connections, want 1", connections)
			}
		})
	}
}

// The time that other machines use the BMC does not count towards the timeout of an operation or of
// its caller.
func TestTheTurnsOfOthersTakeNoTimeFromAnOperation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &Client{account: &account{gate: make(chan struct{}, 1)}}
		outer, cancel := within(t.Context(), 3*time.Second)
		defer cancel()
		inner, cancel := within(outer, 2*time.Second)
		defer cancel()
		time.Sleep(time.Second)
		c.gate <- struct{}{} // another machine's
		time.AfterFunc(time.Minute, c.release)
		if err := c.acquire(inner); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		<-inner.Done()
		if took := time.Since(began); took != time.Second || !errors.Is(context.Cause(inner), errGaveUp) {
			t.Errorf("it ended %s after its turn by %v, want one second", took, context.Cause(inner))
		}
		<-outer.Done()
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("what it is a part of ended after %s, want two seconds", took)
		}
	})
}

// If a BMC hangs later, everybody who waits gets the error of the caller that found out.
func TestABMCThatHangsLaterIsFoundOutOnce(t *testing.T) {
	t.Parallel()
	s := start(t, hardware(redfishtest.Generic()))
	cfg := configFor(t, s)
	cfg.Timeouts.Request = 2 * time.Second
	var pool Pool
	clients := make([]*Client, blades)
	for i := range clients {
		c, err := pool.Dial(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		clients[i] = c
	}
	before := len(s.Requests())
	s.Inject(redfishtest.Fault{Method: "GET", Action: redfishtest.Delay(time.Hour)})
	all(make([]Config, blades), func(i int, _ Config) {
		if _, err := clients[i].PowerState(t.Context()); !errors.Is(err, ErrUnreachable) || !errors.Is(err, errNoResponse) {
			t.Errorf("error is %v", err)
		}
	})
	if n := len(s.Requests()) - before; n != 1 {
		t.Errorf("%d requests, want 1", n)
	}
	s.ClearFaults()
	for _, c := range clients {
		if err := c.Close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// The doctor checks each machine, so it connects several times at once to a BMC with several
// machines.
func TestABMCIsReachedForSeveralMachinesAtOnce(t *testing.T) {
	t.Parallel()
	s, machines := enclosure(t, service)
	var pool Pool
	all(machines, func(_ int, cfg Config) {
		if clock, err := pool.Reach(t.Context(), cfg); err != nil || clock.IsZero() {
			t.Errorf("the BMC's clock is %s: %v", clock, err)
		}
	})
	if n := s.OpenSessions(); n != 0 {
		t.Errorf("%d sessions are open", n)
	}
}
