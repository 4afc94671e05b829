package cli_test

import (
	"bytes"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

// logBuffer collects what a process writes.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// A service that says nothing looks like one that hangs.
func TestTheServiceSaysWhatItServesAndHowToGetIn(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	writeFile(t, f.ConfigFile(), textOf(t, f.ConfigFile())+"admin: {listen: '127.0.0.1:0'}\n")
	d := startDaemon(t, f)
	d.stop()
	for _, want := range []string{
		"serving the inventory in " + filepath.Join(folderOf(f), "nodes"), "boot services at 127.", "the dashboard is at http://127.", "`provision dashboard`", "Ctrl-C",
	} {
		if !strings.Contains(d.log.String(), want) {
			t.Errorf("the log does not say %q:\n%.2000s", want, d.log.String())
		}
	}
}
