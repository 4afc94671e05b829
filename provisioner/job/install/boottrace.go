package install

import (
	"net/netip"
	"sync"
	"time"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// bootTrace is what the boot services and the node's own goroutine tell each other. It is safe for concurrent use.
type bootTrace struct {
	mu   sync.Mutex
	seen requests
	// heard means that the machine has asked for a script in this run.
	heard bool
	// token is needed to fetch the machine config at the next boot. It is empty if the node does not fetch its config.
	token string
	// newBootMAC belongs to the card that booted, if this process has learnt which one that is.
	newBootMAC string
	// notify wakes the node's goroutine after seen has changed. It has room for one value.
	notify chan struct{}
}

func newBootTrace() bootTrace { return bootTrace{notify: make(chan struct{}, 1)} }

// requests is what the boot services saw of the node since it was last powered on.
type requests struct {
	stage  bootStage
	source netip.Addr // where the latest request came from

	// caller is what the firmware of a machine without a BMC has shown when it asked for its script, or nil.
	caller *identity.Facts
	// strangers are the other nodes whose machines have asked for a script, although no run has booted them. confused means
	// that one has asked whose unproven outlet a person may have switched.
	strangers []string
	confused  bool

	refused   string // why a machine that may be this node got no install script
	noAddress string // why DHCP gave it no address, although it asked
	tftp      string // why its TFTP transfer failed
	problem   string // a problem that is not an event yet

	handedOut bool // the node may have got its machine config by URL, or a part of it
	fetched   bool // the node has got its whole machine config by URL

	returned     bool // it asked for a script after its installation
	returnedNews bool // this is not an event yet

	wipe    wipeStep
	rearmed bool // the network boot after the wipe was set

	overrideRead, overrideGone bool // while its kernel started

	progress *store.Progress // of a download, if it is not an event yet
	told     toldProgress
}

// change edits what was seen, and returns what that was before.
func (tr *bootTrace) change(edit func(*requests)) (before requests) {
	tr.mu.Lock()
	defer tr.mu.Unlock()

	before = tr.seen
	edit(&tr.seen)

	return before
}

// hear notes that the machine has asked for a script, and reports whether it had done so before.
func (tr *bootTrace) hear() (before bool) {
	tr.mu.Lock()
	defer tr.mu.Unlock()

	before = tr.heard
	tr.heard = true

	return before
}

func (tr *bootTrace) wasHeard() bool {
	tr.mu.Lock()
	defer tr.mu.Unlock()

	return tr.heard
}

func (tr *bootTrace) setToken(token string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()

	tr.token = token
}

// findBootMAC returns "" unless this process has seen a card boot.
func (tr *bootTrace) findBootMAC() string {
	tr.mu.Lock()
	defer tr.mu.Unlock()

	return tr.newBootMAC
}

// noteStage notes a request of the node. The boot services call it.
func (tr *bootTrace) noteStage(stage bootStage, source netip.Addr) {
	tr.mu.Lock()
	if tr.seen.wipe == wipeAllowed && stage == stageInitramfs {
		tr.seen.wipe, tr.seen.stage = wipeLoaded, stageWiping
	} else if stages[stage].rank > stages[tr.seen.stage].rank {
		tr.seen.stage = stage
	}
	if source.IsValid() {
		tr.seen.source = source
	}
	tr.mu.Unlock()
	tr.wake()
}

// wake lets the node look at what was seen.
func (tr *bootTrace) wake() {
	select {
	case tr.notify <- struct{}{}:
	default:
	}
}

// refuse notes why a machine that may be this node was told to boot its own disk.
func (tr *bootTrace) refuse(reason string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.seen.refused = reason
}

// forgetRequests drops what was seen before a new power-on.
func (tr *bootTrace) forgetRequests() {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.seen = requests{}
}

// noteReturn notes that a node asked for a boot script after it got its machine config. Its
// firmware went to the network instead of its disk.
func (tr *bootTrace) noteReturn(state lifecycle.State, source netip.Addr) {
	if state != lifecycle.Configured && state != lifecycle.Installed {
		return
	}
	tr.mu.Lock()
	tr.seen.returned, tr.seen.returnedNews = true, true
	if source.IsValid() {
		tr.seen.source = source
	}
	tr.mu.Unlock()
	tr.wake()
}

// newReturn reports whether noteReturn was called since the last time.
func (tr *bootTrace) newReturn() bool {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	news := tr.seen.returnedNews
	tr.seen.returnedNews = false
	return news
}

// observed returns a copy of what the boot services saw.
func (tr *bootTrace) observed() requests {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.seen
}

// noteBootMAC notes the card that booted. The next update stores it.
func (tr *bootTrace) noteBootMAC(mac string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.newBootMAC = identity.NormalizeMAC(mac)
}

func (tr *bootTrace) currentToken() string {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.token
}

// takeToken makes the token invalid while its config is sent. It returns false if another request
// has taken the token.
func (tr *bootTrace) takeToken(token string) bool {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.token != token {
		return false
	}
	tr.token, tr.seen.handedOut = "", true
	return true
}

// handedOut is called after the config was sent. If it did not arrive completely, the token becomes
// valid again, because Talos repeats a broken download.
func (tr *bootTrace) handedOut(token string, sent bool) {
	tr.mu.Lock()
	if sent {
		tr.seen.fetched = true
	} else {
		tr.token = token
	}
	tr.mu.Unlock()
	tr.wake()
}

// noteCaller notes the first machine that asks for the script of a node that waits for a person.
func (tr *bootTrace) noteCaller(r httpboot.Request) {
	tr.mu.Lock()
	if !r.Head && tr.seen.caller == nil {
		tr.seen.caller = &r.Facts
	}
	tr.mu.Unlock()
	tr.wake()
}

// report lets the node publish a problem as an event.
func (tr *bootTrace) report(problem string) {
	tr.mu.Lock()
	tr.seen.problem = problem
	tr.mu.Unlock()
	tr.wake()
}

// advance notes the progress, and wakes the node if it is worth an event.
func (tr *bootTrace) advance(p store.Progress, now time.Time) {
	tr.mu.Lock()
	told := tr.seen.told
	worth := told.worth(p, now)
	if worth {
		tr.seen.told = toldProgress{p, now}
		tr.seen.progress = &p
	}
	tr.mu.Unlock()
	if worth {
		tr.wake()
	}
}

// setWipe sets the step of the wipe.
func (tr *bootTrace) setWipe(next wipeStep) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.seen.wipe = next
}
