// Package dashboard serves the web pages. They show what the fleet does, and why each node is in its
// state. A person can also hold and release nodes, stop runs, and reload the inventory. Every page
// is complete HTML and works without JavaScript, which only keeps it up to date.
//
// The templates are in views, and other files in static. Each page is made from a snapshot of the
// fleet (snapshot.go). While it is open, the server sends it the elements that have changed
// (live.go).
package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html/template"
	"log/slog"
	"net/http"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web"
)

// Controller is what the pages need of the daemon. api.Controller documents the methods.
type Controller interface {
	Health(ctx context.Context) []api.Check
	Inventory(ctx context.Context) (api.InventoryInfo, error)
	FetchInventory(ctx context.Context) (api.InventoryInfo, error)
	Reload(ctx context.Context) error
	Events(ctx context.Context, after uint64, follow bool, visit func(seq uint64, e store.Event) error) error

	Fleet(ctx context.Context, cluster string) ([]api.InventoryNode, error)
	Nodes(ctx context.Context, cluster string) ([]store.Node, error)
	Statuses(ctx context.Context, cluster string) ([]api.NodeStatus, error)
	Detail(ctx context.Context, cluster, node string) (api.NodeDetail, error)
	KernelLog(ctx context.Context, cluster, node string) ([]string, error)
	Hardware(ctx context.Context, cluster, node string) (bmc.Parts, error)
	Unknown(ctx context.Context) ([]store.Unknown, error)
	Collisions(ctx context.Context) ([]api.Collision, error)
	Holds(ctx context.Context) ([]store.Hold, error)
	Hold(ctx context.Context, h store.Hold) error
	Release(ctx context.Context, cluster, node string) error

	Conditions(ctx context.Context, cluster string) ([]api.Condition, error)
	ClusterHealths(ctx context.Context, cluster string) ([]api.ClusterHealth, error)
	Comparisons(ctx context.Context) ([]api.Comparison, error)
	Compare(ctx context.Context, cluster string, selection api.NodeSelection) (api.Comparison, error)
	BackupStatuses(ctx context.Context) ([]api.BackupStatus, error)

	Jobs(ctx context.Context, cluster string) ([]api.Job, error)
	History(ctx context.Context, cluster string) ([]store.Past, error)
	Runs(ctx context.Context) ([]api.RunInfo, error)
	Upgrades(ctx context.Context) ([]api.UpgradeInfo, error)
	StopJob(ctx context.Context, id string) error

	Suspensions(ctx context.Context) ([]api.Suspension, error)
	PlanResume(ctx context.Context, cluster string) (api.Resumption, error)
	CleanUp(ctx context.Context, cluster string) (api.Cleanup, error)
	Resume(ctx context.Context, cluster string) ([]api.Suspension, error)
	StartUpgrade(ctx context.Context, r api.UpgradeRequest) (api.UpgradeInfo, error)
	// SummarizeUpgrade is api.Controller.PlanUpgrade for a page. A plan that cannot be started is an error.
	SummarizeUpgrade(ctx context.Context, r api.UpgradeRequest) (summary api.Rollout, digest string, err error)
}

// Viewer is the person who looks at a page.
type Viewer struct {
	// Name is empty if the viewer is unknown.
	Name string
	// MayAct allows forms.
	MayAct bool
	// SignedIn adds a button to sign out.
	SignedIn bool
	// LoginError is why the last login failed.
	LoginError string
}

// Options are the settings of the dashboard. Only Control is required.
type Options struct {
	Control Controller
	// Version is that of the program. It is at the end of each page.
	Version string
	// Docs is the URL of the documentation, with a slash at its end. The default is the repository.
	Docs string
	// Flags are added to each command that a page proposes, such as --config with its file.
	Flags []string
	// Log gets errors. It may be nil.
	Log *slog.Logger
	// Viewer returns the viewer of a request. The default is the caller in package web.
	Viewer func(context.Context) Viewer
	// Now is the clock. The default is time.Now.
	Now func() time.Time

	// MaxViewers is how many pages may be live at once. The default is 64. Further pages are not
	// updated.
	MaxViewers int
	// Pace is the minimum time between two updates of a page. The default is half a second. Slow
	// pages are updated less often, so that no viewer needs more than a tenth of a processor.
	Pace time.Duration
	// Heartbeat is how often a page without events gets a sign of life, and looks for changes that
	// have no event. The default is 5 seconds.
	Heartbeat time.Duration
}

func (o Options) withDefaults() Options {
	o.Docs = cmp.Or(o.Docs, wording.ManualURL(""))
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Viewer == nil {
		o.Viewer = viewerOf
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	o.MaxViewers = cmp.Or(o.MaxViewers, 64)
	o.Pace = cmp.Or(o.Pace, 500*time.Millisecond)
	o.Heartbeat = cmp.Or(o.Heartbeat, 5*time.Second)
	return o
}

func viewerOf(ctx context.Context) Viewer {
	return Viewer{Name: api.Caller(ctx), MayAct: web.MayAct(ctx), SignedIn: web.SignedIn(ctx), LoginError: web.LoginError(ctx)}
}

// site serves the pages.
type site struct {
	opts      Options
	templates *template.Template
	snapshots *snapshotCache
	hub       *hub
	viewers   chan struct{} // has an element for each live page
	mux       *http.ServeMux
}

// New returns the handler for all pages. It belongs at the root of a server. Package web decides who
// may see the pages, and adds the security headers.
func New(o Options) (http.Handler, error) {
	if o.Control == nil {
		return nil, errors.New("create the dashboard: Control is required")
	}
	o = o.withDefaults()
	files, err := readChecksums()
	if err != nil {
		return nil, err
	}
	templates, err := template.New("").Funcs(funcs(o, files)).ParseFS(viewFiles, "views/*.html")
	if err != nil {
		return nil, fmt.Errorf("read the dashboard templates: %w", err)
	}
	s := &site{
		opts: o, templates: templates, snapshots: newSnapshotCache(o.Control, o.Now), hub: newHub(o.Control), viewers: make(chan struct{}, o.MaxViewers),
	}
	s.mux = s.routes()
	s.mux.Handle("GET /static/", files)
	return s.mux, nil
}

// routes returns all pages and forms.
func (s *site) routes() *http.ServeMux {
	mux := http.NewServeMux()
	for pattern, handle := range map[string]pageHandler{
		"GET /{$}":                             s.ofFleet(s.overview),
		"GET /nodes":                           s.ofFleet(s.nodes),
		"GET /clusters/{cluster}":              s.ofFleet(s.nodes),
		"GET /nodes/{cluster}/{node}":          s.node,
		"GET /nodes/{cluster}/{node}/log":      s.kernelLog,
		"GET /nodes/{cluster}/{node}/hardware": s.hardware,
		"GET /clusters/{cluster}/resume":       s.resumePage,
		"GET /unknown":                         s.ofFleet(s.unknown),
		"GET /collisions":                      s.ofFleet(s.collisions),
		"GET /inventory":                       s.ofFleet(s.inventory),
		"GET /runs":                            s.ofFleet(s.runs),
		"GET /runs/{id}":                       s.ofFleet(s.run),
		"GET /":                                s.notFound,
	} {
		mux.Handle(pattern, s.page(handle))
	}
	for pattern, handle := range map[string]formHandler{
		"POST /nodes/{cluster}/{node}/hold":    s.hold,
		"POST /nodes/{cluster}/{node}/release": s.release,
		"POST /clusters/{cluster}/resume":      s.resume,
		"POST /runs/{id}/stop":                 s.stop,
		"POST /inventory/reload":               s.reload,
		"POST /":                               s.noForm,
	} {
		mux.Handle(pattern, s.form(handle))
	}
	mux.HandleFunc("GET /login", s.login)
	mux.HandleFunc("GET /live", s.live)
	return mux
}
