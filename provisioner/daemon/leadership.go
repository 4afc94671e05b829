package daemon

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// leading is one period in which the daemon leads its site. Only then does it serve machines and work on
// them.
type leading struct {
	controller *install.Controller
	services   Services
	ctx        context.Context // ends with the leadership
	jobs       sync.WaitGroup
	woken      chan struct{} // has room for one signal to look for work
	resumed    chan struct{} // closed when the interrupted runs have their nodes again
	// installsSeen identifies what autoInstall has completely handled.
	installsSeen string
	synced       string // the generation whose renames the cluster records have
	backups      backupSchedules
	suspensions  []store.Suspension    // as watchSuspensions has last seen them
	swept        atomic.Pointer[sweep] // nil before the first one
	sweptOnce    atomic.Bool           // the daemon of a command has probed on request
	ownSweeps    ownSweeps             // what it has found
	renewing     sync.Mutex            // keeps an older generation from replacing a newer one in the controller
}

func (l *leading) hasSweptOnce() bool { return l != nil && l.sweptOnce.Load() }

func (l *leading) wake() {
	select {
	case l.woken <- struct{}{}:
	default:
	}
}

// errLost means that another controller may lead the site now.
var errLost = errors.New("site leadership was lost")

// refuseLost is the answer to a request that came while the leadership was lost.
func refuseLost() error { return api.Unavailable(errLost, "retry in a few seconds") }

// siteLeadership says whether the daemon leads its site.
type siteLeadership struct {
	mu      sync.Mutex
	leading *leading // nil on standby
	standby string   // tells people why the daemon does not lead

	settled  chan struct{} // closed when the daemon leads, or is known to stand by, for the first time
	settling sync.Once
}

func newSiteLeadership() *siteLeadership {
	return &siteLeadership{standby: "has just been started", settled: make(chan struct{})}
}

// current returns the leadership, or nil and the reason.
func (sl *siteLeadership) current() (l *leading, standby string) {
	sl.mu.Lock()
	defer sl.mu.Unlock()
	return sl.leading, sl.standby
}

func (sl *siteLeadership) beginLeading(l *leading) {
	sl.mu.Lock()
	defer sl.mu.Unlock()
	sl.leading = l
	sl.standby = ""
}

// whileLeading keeps a leadership from ending during a call. A nil leadership stands for the standby.
func (sl *siteLeadership) whileLeading(l *leading, call func() error) error {
	sl.mu.Lock()
	defer sl.mu.Unlock()
	if sl.leading != l {
		return refuseLost()
	}
	return call()
}

// leader returns the current leadership, or an error that says why there is none.
func (sl *siteLeadership) leader() (*leading, error) {
	sl.mu.Lock()
	defer sl.mu.Unlock()
	if sl.leading == nil {
		return nil, api.Unavailable(errors.New("this controller is not managing nodes now: it "+sl.standby), "use the controller that leads the site, or wait until this one does")
	}
	return sl.leading, nil
}

// standBy ends the leadership. why completes a sentence that begins with the name of the controller.
func (sl *siteLeadership) standBy(why string) {
	sl.mu.Lock()
	defer sl.mu.Unlock()
	sl.leading, sl.standby = nil, why
}

func (sl *siteLeadership) settle() { sl.settling.Do(func() { close(sl.settled) }) }
