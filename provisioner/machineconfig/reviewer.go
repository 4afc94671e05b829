package machineconfig

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
)

// tellAfter is how long a check runs before its progress is logged.
const tellAfter = 3 * time.Second

// maxAge is how long a result is valid, because certificates expire.
const maxAge = 24 * time.Hour

// Reviewer checks the machine configs of one inventory repeatedly. It renders the config of a node
// again only if the node or one of the files has changed. The zero Reviewer is ready to use. It is
// not safe for concurrent use.
type Reviewer struct {
	// Log receives the progress of a long check. It may be nil.
	Log *slog.Logger
	// WithoutSecrets makes a check do without the secrets that this host cannot get, and warn of each.
	WithoutSecrets bool
	// InstallsOnly is for a caller that changes no running node by itself. A missing or unread patch of a node without
	// install: true is then a warning. A rollout still refuses that node.
	InstallsOnly bool
	// NoExec runs no command and no sops, for files that are not trusted. What they would give is not available.
	NoExec bool

	known     map[string]reviewed // by the node's ID
	checks    int                 // how many have begun
	revisions map[string]int      // by cluster
	rendered  atomic.Int64        // number of configs in all checks
	filled    atomic.Int64        // number of templates in all checks
	patience  time.Duration       // time for a template; 0 means maxFilling
}

// reviewed is the result for a node, with everything on which it depends.
type reviewed struct {
	at       time.Time
	folder   string
	findings inventory.Findings
	member   member
	files    map[string]digest // by their path from the folder
	lists    map[listing]digest
	changing bool // it depends on a command, or on a key that may come
	// isAsBefore means that the previous check had the same node and files.
	isAsBefore bool
}

// listing is a path in configPatches, from the folder and as it is written.
type listing struct{ path, written string }

// digest is the hash of a file's content, or of the error that reading it gave.
type digest [sha256.Size]byte

func digestOf(data []byte, err error) digest {
	if err != nil {
		return sha256.Sum256([]byte("error: " + err.Error()))
	}
	return sha256.Sum256(data)
}

// Check renders the config of every node that has one. It reports errors in the config, in the
// talosconfig, and between the configs of a cluster. It also reports patches that no node reads, and values that no node gets.
func (r *Reviewer) Check(s Source, nodes []inventory.Node) inventory.Findings {
	all := make([]reviewed, len(nodes))
	look := &look{Reviewer: r, folder: s.Inventory, registry: s.Registry, files: map[string]digest{}}
	var done atomic.Int64
	defer r.tell(&done, len(nodes))()
	var workers sync.WaitGroup
	var next atomic.Int64
	for range min(runtime.GOMAXPROCS(0), len(nodes)) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(nodes)); i = next.Add(1) - 1 {
				all[i] = look.at(nodes[i])
				done.Add(1)
			}
		})
	}
	workers.Wait()

	r.countRevisions(all)
	r.known = make(map[string]reviewed, len(all))
	ofNodes := once{same: map[inventory.Finding]*repeated{}}
	clusters := map[string][]member{}
	members := make([]member, 0, len(all))
	for _, one := range all {
		members = append(members, one.member)
		r.known[one.member.node.ID()] = one
		ofNodes.add(one.member.node, one.findings)
		clusters[one.member.node.Cluster] = append(clusters[one.member.node.Cluster], one.member)
	}
	findings := slices.Concat(ofNodes.merged(), r.addressConflicts(nodes), findSharedSecrets(members))
	for _, name := range slices.Sorted(maps.Keys(clusters)) {
		findings = append(append(findings, sameCluster(clusters[name])...), firewalls(clusters[name])...)
		findings = append(findings, unlikeSiblings(clusters[name])...)
	}
	if !slices.ContainsFunc(nodes, inventory.Node.Damaged) { // otherwise it is unknown which patches are read
		unread, _ := s.unread(members, r.InstallsOnly)
		findings = slices.Concat(findings, unread, s.overridden(members))
	}
	seen := map[inventory.Finding]bool{}
	return slices.DeleteFunc(findings, func(f inventory.Finding) bool {
		repeated := seen[f]
		seen[f] = true
		return repeated
	})
}

// tell logs the progress of the check until stop is called.
func (r *Reviewer) tell(done *atomic.Int64, nodes int) (stop func()) {
	if r.Log == nil {
		return func() {}
	}
	ended := make(chan struct{})
	var telling sync.WaitGroup
	telling.Go(func() {
		tick := time.NewTicker(tellAfter)
		defer tick.Stop()
		for {
			select {
			case <-ended:
				return
			case <-tick.C:
				r.Log.Warn("still validating machine configs", "done", done.Load(), "nodes", nodes)
			}
		}
	})
	return func() {
		close(ended)
		telling.Wait()
	}
}

// look is one check of all nodes.
type look struct {
	*Reviewer
	folder, registry string
	// endless are templates that did not end for one node, with their errors. They are not tried
	// for the other nodes.
	endless sync.Map

	mu    sync.Mutex
	files map[string]digest // the current files
}

// trace is what was read for one node.
type trace struct {
	*look
	files    map[string]digest
	lists    map[listing]digest
	changing bool
}

// fill calls the function fill, unless the template did not end before.
func (t *trace) fill(file string, text []byte, n inventory.Node, d nodeData, base Config) ([]byte, error) {
	if t == nil {
		return fillWithin(newBudget(maxFilling), filepath.Base(file), text, n, d, base)
	}
	if err, known := t.endless.Load(file); known {
		return nil, err.(error) //nolint:forcetypeassert // the map contains nothing else
	}
	t.filled.Add(1)
	filled, err := fillWithin(newBudget(cmp.Or(t.patience, maxFilling)), filepath.Base(file), text, n, d, base)
	if errors.Is(err, errEndless) {
		t.endless.Store(file, err)
	}
	return filled, err
}

func (t *trace) read(file string, data []byte, err error) {
	if t != nil {
		t.files[t.relative(file)] = digestOf(data, err)
	}
}

func (t *trace) listed(path, written string, files []string, err error) {
	if t != nil {
		t.lists[listing{t.relative(path), written}] = digestOfList(files, err)
	}
}

func digestOfList(files []string, err error) digest {
	return digestOf([]byte(strings.Join(files, "\x00")), err)
}

func (t *trace) volatile() {
	if t != nil {
		t.changing = true
	}
}

func (l *look) relative(file string) string {
	if path, err := filepath.Rel(l.folder, file); err == nil {
		return path
	}
	return file
}

func (l *look) absolute(file string) string {
	if filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(l.folder, file)
}

func (l *look) at(n inventory.Node) reviewed {
	last, there := l.known[n.ID()]
	if last.isAsBefore = there && l.hasSameInputs(last, n); last.isAsBefore && !l.isOutdated(last) {
		return last
	}
	l.rendered.Add(1)
	read := &trace{look: l, files: map[string]digest{}, lists: map[listing]digest{}}
	s := Source{Inventory: l.folder, Registry: l.registry, trace: read, noExec: l.NoExec}
	if l.WithoutSecrets {
		s.leftOut = &leftOut{only: secret.ErrUnavailable}
	} else if l.InstallsOnly && !n.Install {
		s.leftOut = &leftOut{only: errIncomplete}
	}
	findings, m := s.review(n)
	return reviewed{
		at: time.Now(), folder: l.folder, findings: findings, member: m, files: read.files, lists: read.lists, changing: read.changing,
		isAsBefore: last.isAsBefore && !read.changing,
	}
}

// isOutdated is for a result with the same inputs. The absolute paths in findings differ between checkouts.
func (l *look) isOutdated(last reviewed) bool {
	return time.Since(last.at) > maxAge || last.folder != l.folder && len(last.findings) > 0
}

// hasSameInputs reports whether the node and all that was read for it are known to be unchanged.
func (l *look) hasSameInputs(last reviewed, n inventory.Node) bool {
	if last.changing || !reflect.DeepEqual(last.member.node, n) {
		return false
	}
	for file, was := range last.files {
		if l.digest(file) != was {
			return false
		}
	}
	for list, was := range last.lists {
		if digestOfList(listPatches(l.absolute(list.path), list.written)) != was {
			return false
		}
	}
	return true
}

// digest reads each file only once.
func (l *look) digest(file string) digest {
	l.mu.Lock()
	defer l.mu.Unlock()
	d, known := l.files[file]
	if !known {
		d = digestOf(input.Config.ReadBytes(l.absolute(file)))
		l.files[file] = d
	}
	return d
}
