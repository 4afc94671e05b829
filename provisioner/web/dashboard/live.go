package dashboard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"regexp"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/provisioner/api"
)

type captureKey struct{} // of a context's capture

// capture gets the content of a page, instead of a browser.
type capture struct {
	page page
	err  error
	// since is the time of the last event. The page must not show an older state.
	since time.Time
}

// liveURL returns the URL of a page's updates.
func liveURL(page *url.URL) string {
	asked := url.URL{Path: page.Path, RawPath: page.RawPath, RawQuery: page.RawQuery}
	return "/live?page=" + url.QueryEscape(asked.RequestURI())
}

// capture returns the content of the page at a URL.
func (s *site) capture(ctx context.Context, url string, since time.Time) (page, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil || r.URL.Host != "" || r.URL.Path == "/live" {
		return page{}, api.Invalid(errors.New("there is no such page"), "")
	}
	got := &capture{err: api.NotFound("there is no such page"), since: since}
	s.mux.ServeHTTP(discard{}, r.WithContext(context.WithValue(ctx, captureKey{}, got)))
	if got.err == nil && len(got.page.parts) == 0 {
		return page{}, api.NotFound("this page has no updates")
	}
	return got.page, got.err
}

// live streams the updates of a page: elements that replace the ones with the same id. An update is
// the difference between the current page and what was sent before. The first one contains
// everything, so a browser misses nothing when it reconnects.
func (s *site) live(w http.ResponseWriter, r *http.Request) {
	select {
	case s.viewers <- struct{}{}:
		defer func() { <-s.viewers }()
	default:
		w.Header().Set("Retry-After", "10")
		http.Error(w, "too many pages are live already; this one is not updated", http.StatusServiceUnavailable)
		return
	}
	url := r.URL.Query().Get("page")
	p, err := s.capture(r.Context(), url, time.Time{})
	if err != nil {
		status, f := failureOf(err)
		http.Error(w, f.Text, status)
		return
	}
	events, leave := s.hub.subscribe(r.Context(), p.cluster, p.node)
	defer leave()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // a proxy must not buffer the updates
	u := &updates{site: s, w: w, url: url, sent: map[string]string{}, last: map[string]time.Time{}}
	if err := u.run(r.Context(), events.news, p.slow); err != nil && r.Context().Err() == nil {
		s.opts.Log.Debug("the updates of a page have ended", "page", url, "error", err)
	}
}

// updates sends the updates of one live page.
type updates struct {
	site *site
	w    http.ResponseWriter
	url  string
	// sent is the HTML that the browser has, by template and row, without the ages of times.
	sent map[string]string
	last map[string]time.Time // when a part was sent
	seq  int
}

// run sends updates until ctx ends or the browser has disconnected.
func (u *updates) run(ctx context.Context, news <-chan struct{}, slow bool) error {
	heartbeat := time.NewTicker(u.site.opts.Heartbeat)
	defer heartbeat.Stop()
	var since time.Time
	for beats := 0; ; {
		took, err := u.update(ctx, since)
		if err != nil {
			return err
		}
		if clock.Sleep(ctx, max(u.site.opts.Pace, min(10*took, 10*time.Second))) != nil {
			return ctx.Err()
		}
		for due := false; !due; {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-news:
				due, since = true, time.Now()
			case <-heartbeat.C:
				// There are no events for holds, unknown machines, comparisons and the inventory, so the
				// page looks for changes at each heartbeat. A slow page does so at every sixth one.
				if beats++; !slow || beats%6 == 0 {
					due = true
				} else if err := u.send(nil); err != nil {
					return err
				}
			}
		}
	}
}

// update sends what has changed. It returns how long the page took.
func (u *updates) update(ctx context.Context, since time.Time) (took time.Duration, err error) {
	began := time.Now()
	p, err := u.site.capture(ctx, u.url, since)
	if err != nil {
		return 0, err // the browser reconnects, and gets the error
	}
	if !p.slow {
		began = time.Now() // the cache already limits how often there is a new snapshot
	}
	var changed []template.HTML
	for _, part := range append(p.parts, u.site.navigationParts(ctx)...) {
		elements, err := u.changes(part)
		if err != nil {
			return 0, err
		}
		changed = append(changed, elements...)
	}
	return time.Since(began), u.send(changed)
}

// changes returns the elements of a part that the browser does not have.
func (u *updates) changes(p part) ([]template.HTML, error) {
	if p.every > 0 && time.Since(u.last[p.template]) < p.every {
		return nil, nil
	}
	if p.rowTemplate != "" {
		return u.rows(p)
	}
	html, err := u.site.render(p.template, p.data)
	if err != nil || !u.isNew(p.template, html) {
		return nil, err
	}
	u.last[p.template] = time.Now()
	return []template.HTML{html}, nil
}

// rows returns the changed rows, or the whole part if rows were added, removed or moved.
func (u *updates) rows(p part) ([]template.HTML, error) {
	var changed []template.HTML
	var order bytes.Buffer
	for _, r := range p.rows {
		html, err := u.site.render(p.rowTemplate, r)
		if err != nil {
			return nil, err
		}
		if u.isNew(p.rowTemplate+" "+r.Key(), html) {
			changed = append(changed, html)
		}
		order.WriteString(r.Key() + "\n")
	}
	if !u.isNew(p.template, template.HTML(order.String())) { //nolint:gosec // it is compared, not sent
		return changed, nil
	}
	html, err := u.site.render(p.template, p.data)
	return []template.HTML{html}, err
}

// isNew returns whether HTML differs from what was last sent, apart from the ages of times. It
// stores the new HTML.
func (u *updates) isNew(key string, html template.HTML) bool {
	text := ages.ReplaceAllString(string(html), "")
	if u.sent[key] == text {
		return false
	}
	u.sent[key] = text
	return true
}

// ages matches texts such as "5 min ago", which the browser updates itself.
var ages = regexp.MustCompile(`<span class="ago">[^<]*</span>`)

// send writes an event with elements and the current time.
func (u *updates) send(elements []template.HTML) error {
	beat, err := u.site.render("beat", u.site.opts.Now())
	if err != nil {
		return err
	}
	u.seq++
	var b bytes.Buffer
	fmt.Fprintf(&b, "id: %d\nevent: update\n", u.seq)
	for _, e := range append(elements, beat) {
		for line := range bytes.Lines(replacement(e)) {
			b.WriteString("data: ")
			b.Write(bytes.TrimRight(line, "\r\n"))
			b.WriteByte('\n')
		}
	}
	b.WriteByte('\n')
	if _, err := u.w.Write(b.Bytes()); err != nil {
		return err
	}
	return http.NewResponseController(u.w).Flush()
}

// replacement marks an element for htmx, so that it replaces the one with the same id. It is inside
// a template element, because rows of a table are not allowed elsewhere.
func replacement(element template.HTML) []byte {
	// A carriage return ends a line of the stream. With one, a machine could forge the next line.
	html := bytes.ReplaceAll(bytes.TrimSpace([]byte(element)), []byte("\r"), []byte(" "))
	at := bytes.IndexByte(html, ' ')
	if at < 0 {
		return html
	}
	var b bytes.Buffer
	b.WriteString("<template>")
	b.Write(html[:at])
	b.WriteString(` hx-swap-oob="true"`)
	b.Write(html[at:])
	b.WriteString("</template>\n")
	return b.Bytes()
}

// discard is the ResponseWriter for a captured page.
type discard struct{}

func (discard) Header() http.Header         { return http.Header{} }
func (discard) Write(b []byte) (int, error) { return len(b), nil }
func (discard) WriteHeader(int)             {}
