package dashboard

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web"
)

const (
	maxForm   = 16 << 10 // bytes
	maxReason = 500      // characters of a hold's reason
)

// formHandler does what a form asks for, and returns the URL of the page that shows the result.
type formHandler func(r *http.Request, v Viewer) (next string, err error)

// notices are the messages after a form, by the parameter done of the page's URL. The URL contains
// only this key, so that a link cannot put its own text on the page.
var notices = map[string]string{
	"held":        "Held. No job touches this node's power until it is released.",
	"released":    "Released. Jobs may work on this node again.",
	"stopped":     "Stopped. The cluster's page shows how to continue the job.",
	"interrupted": "Stopped. To continue, run the same command again.",
	"resumed":     "Resumed.",
	"changed":     "The plan has changed, and nothing was resumed. Review it again.",
	"reload":      "The daemon is reading the inventory now.",
}

// noticeOf returns the message that the query of a page asks for, or "".
func noticeOf(query url.Values) string {
	if kind, known := kinds.Find(query.Get("kind")); known && query.Get("done") == "halted" {
		return "Stopped. The cluster's page shows how to continue the " + kind.Noun + "."
	}
	return notices[query.Get("done")]
}

func errReadOnly() error {
	return &api.Error{Code: api.CodeForbidden, Message: "Your access is read-only.", Hint: "sign in with the admin token"}
}

// form accepts a form from a viewer who may act, and redirects to the next page.
func (s *site) form(handle formHandler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		viewer := s.opts.Viewer(r.Context())
		if !viewer.MayAct {
			s.fail(w, r, errReadOnly())
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxForm)
		if err := r.ParseForm(); err != nil {
			s.fail(w, r, api.Invalid(errors.New("invalid form"), "reload the page and resubmit the form"))
			return
		}
		next, err := handle(r, viewer)
		s.snapshots.forget()
		if err != nil {
			s.fail(w, r, err)
			return
		}
		w.Header().Set("Location", next)
		w.WriteHeader(http.StatusSeeOther)
	})
}

func (s *site) hold(r *http.Request, v Viewer) (string, error) {
	cluster, node := r.PathValue("cluster"), r.PathValue("node")
	reason := strings.TrimSpace(r.PostForm.Get("reason"))
	switch {
	case reason == "":
		return "", api.Invalid(errors.New("a hold needs a reason"), "enter a reason, so that others know why the node is on hold")
	case len([]rune(reason)) > maxReason:
		return "", api.Invalid(errors.New("the reason is too long"), "use at most 500 characters")
	}
	err := s.opts.Control.Hold(r.Context(), store.Hold{Cluster: cluster, Node: node, Reason: reason, By: v.Name, Since: s.opts.Now().UTC()})
	return nodeURL(cluster, node) + "?done=held", err
}

func (s *site) release(r *http.Request, _ Viewer) (string, error) {
	cluster, node := r.PathValue("cluster"), r.PathValue("node")
	return nodeURL(cluster, node) + "?done=released", s.opts.Control.Release(r.Context(), cluster, node)
}

// stop stops a job that this daemon works on.
func (s *site) stop(r *http.Request, _ Viewer) (string, error) {
	job, err := s.findJob(r, r.PathValue("id"))
	switch {
	case err != nil:
		return "", err
	case !job.Active:
		return "", api.NotFound("this job is not in progress")
	}
	notice := "interrupted"
	if job.Upgrade {
		notice = "halted&kind=" + url.QueryEscape(job.Kind)
	} else if job.Kind == "" {
		notice = "stopped"
	}
	return runURL(job.ID) + "?done=" + notice, s.opts.Control.StopJob(r.Context(), job.ID)
}

func (s *site) reload(r *http.Request, _ Viewer) (string, error) {
	return "/inventory?done=reload", s.opts.Control.Reload(r.Context())
}

func (s *site) noForm(*http.Request, Viewer) (string, error) {
	return "", &api.Error{Code: api.CodeMethod, Message: "This URL does not accept forms."}
}

// login shows the login page. Package web handles its form, and sets the status after a wrong token.
func (s *site) login(w http.ResponseWriter, r *http.Request) {
	data := struct{ Error, Next string }{s.opts.Viewer(r.Context()).LoginError, web.LocalPath(r.URL.Query().Get("next"))}
	s.show(w, r, &page{title: "Sign in", template: "login", bare: true, data: data})
}
