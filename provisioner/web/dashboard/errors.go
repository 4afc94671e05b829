package dashboard

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/talos-provision/provision/provisioner/api"
)

// failure is the data of an error page.
type failure struct{ Heading, Text, Hint string }

var headings = map[int]string{
	http.StatusBadRequest: "Invalid request", http.StatusUnauthorized: "Sign in first", http.StatusForbidden: "Your access is read-only",
	http.StatusNotFound: "Not found", http.StatusMethodNotAllowed: "Method not allowed", http.StatusConflict: "Not possible now",
	http.StatusServiceUnavailable: "Unavailable", http.StatusGatewayTimeout: "Timed out",
}

// failureOf returns the status of an error, and what its page says.
func failureOf(err error) (status int, f failure) {
	var e *api.Error
	switch {
	case errors.As(err, &e):
		status, f = e.Status(), failure{Text: e.Message, Hint: e.Hint}
	case errors.Is(err, context.DeadlineExceeded):
		status, f = http.StatusGatewayTimeout, failure{Text: err.Error(), Hint: "reload the page; if this does not help, check the daemon log"}
	default:
		status, f = http.StatusInternalServerError, failure{Text: err.Error(), Hint: "check the daemon log"}
	}
	f.Heading = cmp.Or(headings[status], "Something went wrong")
	return status, f
}

// fail shows an error as a page.
func (s *site) fail(w http.ResponseWriter, r *http.Request, err error) {
	if r.Context().Err() != nil && errors.Is(err, context.Canceled) {
		return // the browser has disconnected
	}
	status, f := failureOf(err)
	if status >= http.StatusInternalServerError {
		s.opts.Log.Warn("a dashboard page failed", "page", r.URL.Path, "error", err)
	}
	s.show(w, r, &page{status: status, title: f.Heading, template: "failure", data: f})
}

func (s *site) notFound(r *http.Request, _ Viewer) (page, error) {
	return page{}, &api.Error{Code: api.CodeNotFound, Message: "There is no page at " + sanitize(r.URL.Path, maxText) + ".", Hint: "use the navigation above"}
}
