package install

import (
	"fmt"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// Progress becomes an event only if both values are exceeded. Each event is written to the disk,
// and people read it.
const (
	progressInterval = 3 * time.Second
	progressPercent  = 10
)

// images are the files that a node downloads by HTTP, by the start of their names. They have the
// boot stage after a complete download, and a word for people. All other files are iPXE binaries.
var images = []struct {
	prefix string
	stage  bootStage
	word   string
}{
	{"kernel-", stageKernel, "kernel"},
	{"initramfs-", stageInitramfs, "initramfs"},
	{"metal-", stageImage, "image"},
	{"", stageBinary, ""},
}

// imageOf finds a file in images. The word is empty for files that are too small for a progress.
func imageOf(name string) (stage bootStage, word string) {
	file := path.Base(name)
	for _, i := range images {
		if strings.HasPrefix(file, i.prefix) {
			return i.stage, i.word
		}
	}
	return stageNone, ""
}

// ObserveHTTP notes that a node has downloaded a complete file.
func (c *Controller) ObserveHTTP(t httpboot.Transfer) {
	if t.Err != nil || t.Method != http.MethodGet || t.Bytes != t.Size {
		return
	}
	stage, _ := imageOf(t.Name)
	c.director.observe(t.Source, stage)
}

// ObserveProgress notes how much of a file a node has downloaded.
func (c *Controller) ObserveProgress(p httpboot.Progress) {
	_, word := imageOf(p.Name)
	if n := c.env.active.bySource(p.Source); n != nil && word != "" && n.armed() {
		n.trace.advance(store.Progress{File: path.Base(p.Name), Bytes: p.Bytes, Total: p.Size}, time.Now())
	}
}

// toldProgress is the last progress that became an event.
type toldProgress struct {
	store.Progress
	at time.Time
}

// worth reports whether the progress is worth another event. A download that has started again
// counts from zero.
func (t toldProgress) worth(p store.Progress, now time.Time) bool {
	if now.Sub(t.at) < progressInterval || p.Total <= 0 {
		return false
	}
	return p.File != t.File || p.Bytes < t.Bytes || percent(p) >= percent(t.Progress)+progressPercent
}

func percent(p store.Progress) int64 {
	if p.Total <= 0 {
		return 0
	}
	return 100 * p.Bytes / p.Total
}

// followProgress returns a transition with new progress. The node stays in its state.
func (nb *networkBoot) followProgress() transition {
	n := nb.node

	p := n.trace.change(func(seen *requests) { seen.progress = nil }).progress
	if p == nil || n.State() != lifecycle.Booting {
		return transition{}
	}
	_, word := imageOf(p.File)
	return transition{
		State: lifecycle.Booting, Step: step(n.snapshot().Step), Message: fmt.Sprintf("%s %d %% of %s", word, percent(*p), size(p.Total)),
		Change: func(r *store.Node) { r.Progress = p },
	}
}

// size returns a number of bytes for people.
func size(bytes int64) string {
	const mega = 1000 * 1000
	if bytes >= mega {
		return fmt.Sprintf("%d MB", (bytes+mega/2)/mega)
	}
	return fmt.Sprintf("%d kB", (bytes+999)/1000)
}
