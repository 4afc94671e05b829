package dashboard

import (
	"bytes"
	"embed"
	"fmt"
	"html/template"
	"net/http"
	"time"
)

//go:embed views
var viewFiles embed.FS

// pageHandler finds out what a page shows.
type pageHandler func(r *http.Request, v Viewer) (page, error)

// page is the content of a page.
type page struct {
	status   int // 0 means 200
	title    string
	section  string // current entry of the navigation
	template string
	data     any
	// parts are the elements that are updated while the page is open.
	parts []part
	// cluster and node select the events that update the page. Empty means all.
	cluster, node string
	// bare leaves the navigation out.
	bare bool
	// slow pages read more than the shared snapshot. Therefore they are updated less often.
	slow bool
}

// part is an element that is sent again when it has changed. Its template makes exactly one element,
// which begins with its tag and its id.
type part struct {
	template string
	data     any
	// rows are elements inside the part. A changed row is sent alone, unless rows were added,
	// removed or moved.
	rows        []row
	rowTemplate string
	// every is the minimum time between two updates.
	every time.Duration
}

// announceEvery is every for a text that screen readers read aloud after each change.
const announceEvery = 10 * time.Second

// row is an element of a list. Key is its id in HTML.
type row interface{ Key() string }

// rowsOf returns a part with a row for each element of a list.
func rowsOf[T row](template string, data any, rowTemplate string, list []T) part {
	p := part{template: template, data: data, rowTemplate: rowTemplate, rows: make([]row, 0, len(list))}
	for _, r := range list {
		p.rows = append(p.rows, r)
	}
	return p
}

// layout is the data of the template around every page.
type layout struct {
	Title      string
	Section    string
	Body       template.HTML
	Bare       bool
	Viewer     Viewer
	Version    string
	Now        time.Time
	Navigation navigation
	// Live is the URL of the page's updates. It is empty if the page has none.
	Live   string
	Notice string
	Search string
}

// navigation has the numbers in the navigation.
type navigation struct {
	Unknown, Collisions, Refused, Running int
	GitIsDown                             bool
}

func (s *site) render(name string, data any) (template.HTML, error) {
	var b bytes.Buffer
	if err := s.templates.ExecuteTemplate(&b, name, data); err != nil {
		return "", fmt.Errorf("render %s: %w", name, err)
	}
	return template.HTML(b.String()), nil //nolint:gosec // html/template has escaped it
}

// page serves a page. If the context has a capture, it only stores the page there.
func (s *site) page(handle pageHandler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p, err := handle(r, s.opts.Viewer(r.Context()))
		if to, live := r.Context().Value(captureKey{}).(*capture); live {
			to.page, to.err = p, err
			return
		}
		if err != nil {
			s.fail(w, r, err)
			return
		}
		s.show(w, r, &p)
	})
}

// ofFleet makes a pageHandler from a function that needs a snapshot of the fleet.
func (s *site) ofFleet(handle func(now *snapshot, r *http.Request, v Viewer) (page, error)) pageHandler {
	return func(r *http.Request, v Viewer) (page, error) {
		now, err := s.snapshots.get(r.Context())
		if err != nil {
			return page{}, err
		}
		return handle(now, r, v)
	}
}

// show writes a page with the layout around it.
func (s *site) show(w http.ResponseWriter, r *http.Request, p *page) {
	l := layout{
		Title: p.title, Section: p.section, Bare: p.bare, Viewer: s.opts.Viewer(r.Context()), Version: s.opts.Version,
		Now: s.opts.Now(), Notice: noticeOf(r.URL.Query()), Search: firstOf(r.URL.Query().Get("q"), maxText),
	}
	if !p.bare {
		l.Navigation = s.navigation(r.Context())
	}
	if len(p.parts) > 0 {
		l.Live = liveURL(r.URL)
	}
	html, err := s.render(p.template, p.data)
	if err == nil {
		l.Body = html
		html, err = s.render("layout", l)
	}
	if err != nil {
		s.opts.Log.Error("a dashboard page could not be rendered", "page", r.URL.Path, "error", err)
		http.Error(w, "this page could not be rendered; check the daemon log", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	if p.status != 0 {
		w.WriteHeader(p.status)
	}
	_, _ = w.Write([]byte(html)) // the browser may have disconnected
}
