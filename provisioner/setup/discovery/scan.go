// Package discovery asks BMCs for the identity of their machines, and writes it into the files of
// an inventory. It changes nothing on any machine.
package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
)

// parallel limits how many BMCs are asked at the same time.
const parallel = 64

// Status is the result of asking a BMC.
type Status string

// The states.
const (
	Answered    Status = "answered"
	Refused     Status = "refused"     // it refused the user name or password
	Unreachable Status = "unreachable" // nothing accepts a connection
	Failed      Status = "failed"      // something answers, but not with an identity
	NotAsked    Status = "not asked"   // the scan was stopped
)

// Job is a BMC to ask, with its credentials.
type Job struct {
	Target
	BMC inventory.BMC
	// Node is the node of the inventory with this address, or nil.
	Node *inventory.Node
	// Key is the fingerprint that the BMC must present in place of BMC.Fingerprint, or "". Pin means that the node's file gets
	// it. A scan sets both at a first contact.
	Key string
	Pin bool
	// PinnedBy is the other node whose pin Key is, or nil.
	PinnedBy *inventory.Node
}

// node returns the job's node with the settings for this scan.
func (j Job) node() inventory.Node {
	node := inventory.Node{Name: j.Endpoint}
	if j.Node != nil {
		node = *j.Node
	}
	node.BMC = j.BMC
	address, system := j.split()
	node.BMC.Address = address
	node.BMC.System = cmp.Or(system, j.BMC.System)
	node.BMC.Fingerprint = cmp.Or(j.Key, j.BMC.Fingerprint)
	return node
}

// Sighting is the result of one job.
type Sighting struct {
	Job
	Status   Status
	Identity bmc.Identity // if Status is Answered
	Err      error        // otherwise
	// Systems are the machines behind the BMC, if there are several.
	Systems []string
}

// System is the name of the machine if its BMC has several, or the target names it. Otherwise it is "".
func (s Sighting) System() string {
	if _, named := s.split(); named == "" && len(s.Systems) < 2 {
		return ""
	}
	return s.Identity.System
}

// BMC is the part of a BMC client that a scan needs.
type BMC interface {
	Identify(ctx context.Context) (bmc.Identity, error)
	Systems(ctx context.Context) ([]string, error)
	Close(ctx context.Context) error
}

// Scanner asks BMCs.
type Scanner struct {
	// Dial logs in to a node's BMC once. The node contains the expected facts of its machine, if
	// there are any. serversOnly is as in bmc.Config.
	Dial func(ctx context.Context, n inventory.Node, serversOnly bool) (BMC, error)
	// ReadKey is bmc.Pool.ReadKey for a node's BMC.
	ReadKey func(ctx context.Context, n inventory.Node) (string, error)
	// ConnectTimeout is how long an address may take to accept a connection. 0 means 3 s.
	ConnectTimeout time.Duration
	// OnSighting is called after each BMC, one call at a time. It may be nil.
	OnSighting func(done, total int, s Sighting)
}

// Scan asks the BMCs, at most 64 at the same time, and returns the results in the order of the
// jobs. A BMC with several machines gives a result for each. If three BMCs in a row refuse the same
// user and password, no others are asked, and stopped is true. The error means that ctx has ended.
func (s Scanner) Scan(ctx context.Context, jobs []Job) (seen []Sighting, stopped bool, err error) {
	run := &run{Scanner: s, gates: map[string]*gate{}, lists: map[string]func() []string{}}
	seen = run.askAll(ctx, jobs)
	if more := unseen(seen); len(more) > 0 {
		seen = joined(seen, run.askAll(ctx, more))
	}
	if err := ctx.Err(); err != nil {
		return nil, run.isStopped(), fmt.Errorf("query the BMCs: %w", context.Cause(ctx))
	}
	return seen, run.isStopped(), nil
}

type run struct {
	Scanner
	mu      sync.Mutex
	gates   map[string]*gate
	lists   map[string]func() []string // the systems, by endpoint
	stopped bool
	done    int
	total   int
}

func (r *run) askAll(ctx context.Context, jobs []Job) []Sighting {
	r.total += len(jobs)
	seen := make([]Sighting, len(jobs))
	next := make(chan int)
	var workers sync.WaitGroup
	for range min(parallel, len(jobs)) {
		workers.Go(func() {
			for i := range next {
				seen[i] = r.ask(ctx, jobs[i])
				r.tell(seen[i])
			}
		})
	}
	for i := range jobs {
		next <- i // after a stop, the rest ends at once, see ask
	}
	close(next)
	workers.Wait()
	return seen
}

func (r *run) tell(s Sighting) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done++
	if r.OnSighting != nil {
		r.OnSighting(r.done, r.total, s)
	}
}

func (r *run) isStopped() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stopped
}

// ask asks one BMC. It makes a plain connection first, because most addresses of a network are
// unused, and must not delay the log-ins to others.
func (r *run) ask(ctx context.Context, job Job) Sighting {
	s := Sighting{Job: job}
	if r.isStopped() {
		s.Status, s.Err = NotAsked, errStopped
		return s
	}
	if err := r.knock(ctx, job.Target); err != nil {
		s.Status, s.Err = Unreachable, fmt.Errorf("connect to BMC %s: %w", job.Endpoint, err)
		return s
	}
	r.identify(ctx, &s)
	switch {
	case s.Err == nil:
		s.Status = Answered
	case errors.Is(s.Err, errStopped):
		s.Status = NotAsked
	case errors.Is(s.Err, bmc.ErrUnauthorized):
		s.Status = Refused
	default: // for example, a certificate that is not trusted
		s.Status = Failed
	}
	return s
}

func (s Scanner) knock(ctx context.Context, t Target) error {
	timeout := cmp.Or(max(s.ConnectTimeout, 0), 3*time.Second)
	if _, ipmi := cutIPMI(t.Address); ipmi { // UDP has no connection
		_, err := new(bmc.Pool).Reach(ctx, bmc.Config{Address: t.Address, Timeouts: bmc.Timeouts{Dial: timeout}})
		if !errors.Is(err, bmc.ErrUnreachable) {
			return nil // the log-in tells what else is wrong
		}
		return errors.Unwrap(err)
	}
	dialer := net.Dialer{Timeout: timeout}
	connection, err := dialer.DialContext(ctx, "tcp", t.Endpoint)
	if err != nil {
		return err
	}
	return connection.Close()
}

// identify logs in, reads the identity, and logs out.
func (r *run) identify(ctx context.Context, s *Sighting) {
	if s.Err = r.learnKey(ctx, &s.Job); s.Err != nil {
		return
	}
	client, err := r.dial(ctx, s.Job)
	if err != nil {
		s.Err = err
		return
	}
	s.Identity, err = client.Identify(ctx)
	if err == nil || errors.Is(err, bmc.ErrAmbiguousSystem) {
		s.Systems = r.systems(ctx, s.Job, client)
	}
	s.Err = errors.Join(err, client.Close(ctx))
}

// dial logs in when the gate for these credentials allows it.
func (r *run) dial(ctx context.Context, job Job) (BMC, error) {
	g := r.gate(job.BMC)
	if err := g.enter(ctx); err != nil {
		return nil, err
	}
	client, err := r.Dial(ctx, job.node(), job.InRange && job.Node == nil)
	outcome := unknown
	switch {
	case err == nil:
		outcome = accepted
	case errors.Is(err, bmc.ErrNotTried): // the password was refused for another machine behind the same BMC
	case errors.Is(err, bmc.ErrUnauthorized):
		outcome = refused
	}
	if g.leave(outcome) {
		r.stop()
	}
	return client, err
}

// gate returns the gate for all BMCs with the same user and source of the password. It does not
// read the password (I9).
func (r *run) gate(b inventory.BMC) *gate {
	credentials := fmt.Sprintf("%q", append([]string{b.Username, b.PasswordEnv, b.PasswordFile}, b.PasswordCommand...))
	r.mu.Lock()
	defer r.mu.Unlock()
	g := r.gates[credentials]
	if g == nil {
		g = newGate()
		r.gates[credentials] = g
		if r.stopped {
			g.stop()
		}
	}
	return g
}

func (r *run) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = true
	for _, g := range r.gates {
		g.stop()
	}
}
