package web

import (
	"context"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
)

const (
	loginPath  = "/login"
	logoutPath = "/logout"
	// maxLogin is the maximum size of the login form.
	maxLogin = 16 << 10
)

// cookieName returns the name of the session's cookie. Browsers accept the prefix __Host- over TLS
// only, and then never send the cookie to another host.
func cookieName(r *http.Request) string {
	if r.TLS != nil {
		return "__Host-provision_session"
	}
	return "provision_session"
}

// sessionID returns the browser's cookie, or "".
func sessionID(r *http.Request) string {
	cookie, err := r.Cookie(cookieName(r))
	if err != nil {
		return ""
	}
	return cookie.Value
}

// setCookie sets a cookie that lasts until the browser is closed. An empty id removes it.
func setCookie(w http.ResponseWriter, r *http.Request, id string) {
	cookie := &http.Cookie{
		Name: cookieName(r), Value: id, Path: "/", HttpOnly: true, Secure: r.TLS != nil, SameSite: http.SameSiteStrictMode,
	}
	if id == "" {
		cookie.MaxAge = -1
	}
	http.SetCookie(w, cookie)
}

// login signs a browser in with a ticket or a token, or shows the login page.
func (s *Server) login(w *response, c *call) error {
	switch {
	case c.Method == http.MethodPost:
		return s.loginByToken(w, c)
	case c.Method == http.MethodGet && c.URL.Query().Has("ticket"):
		return s.loginByTicket(w, c)
	}
	s.show(w, c, caller{})
	return nil
}

func (s *Server) loginByToken(w *response, c *call) error {
	c.Body = http.MaxBytesReader(w, c.Body, maxLogin)
	if err := c.ParseForm(); err != nil {
		return api.Invalid(fmt.Errorf("read the login: %w", err), "fill in the form of the login page")
	}
	token, next := strings.TrimSpace(c.PostForm.Get("token")), LocalPath(c.PostForm.Get("next"))
	if wait, ok := s.logins.take(sourceOf(c.RemoteAddr)); !ok {
		wait = wait.Truncate(time.Second) + time.Second
		w.Header().Set("Retry-After", fmt.Sprint(int(wait.Seconds())))
		return s.refuseLogin(w, c, http.StatusTooManyRequests, next, fmt.Sprintf("Too many sign-in attempts from this address. Wait %s and retry.", wait))
	}
	creds := s.credentials.Load()
	known, ok := creds.callerOf(token)
	switch {
	case ok:
		s.signIn(w, c, known)
		http.Redirect(w, c.Request, next, http.StatusSeeOther)
		return nil
	case creds.admin == nil && creds.reader == nil:
		return s.refuseLogin(w, c, http.StatusUnauthorized, next, "The daemon has no token. Run `provision dashboard` on its host: it prints a link that signs you in.")
	}
	return s.refuseLogin(w, c, http.StatusUnauthorized, next, "This is not the daemon's token. Enter the token in its token file, or run `provision dashboard` on its host for a link that signs you in.")
}

func (s *Server) loginByTicket(w *response, c *call) error {
	known, ok := s.tickets.take(c.URL.Query().Get("ticket"))
	next := LocalPath(c.URL.Query().Get("next"))
	if !ok {
		return s.refuseLogin(w, c, http.StatusUnauthorized, next, "This link has already been used or is older than a minute. To get a new one, run `provision dashboard` again.")
	}
	s.signIn(w, c, known)
	s.opts.Log.Info("a browser signed in with a login link", "by", known.name, "from", c.RemoteAddr, "mayAct", known.role == roleAdmin)
	if crossSite(c.Request) {
		// After a redirect that began on another site, a browser does not send the new cookie.
		redirectByPage(w, next)
		return nil
	}
	http.Redirect(w, c.Request, next, http.StatusSeeOther)
	return nil
}

// signIn starts a session that replaces the browser's old one.
func (s *Server) signIn(w http.ResponseWriter, c *call, known caller) {
	if old := sessionID(c.Request); old != "" {
		s.sessions.end(old)
	}
	setCookie(w, c.Request, s.sessions.begin(known.role, known.name, known.lifetime))
	c.caller = known
}

// refuseLogin shows the login page again, with the reason. The dashboard gets a new request, so that
// it never sees the form with the token.
func (s *Server) refuseLogin(w *response, c *call, status int, next, why string) error {
	again := c.Clone(context.WithValue(c.Context(), loginErrorKey{}, why))
	again.Method, again.Body, again.ContentLength = http.MethodGet, http.NoBody, 0
	again.Form, again.PostForm, again.MultipartForm = nil, nil, nil
	again.Header.Del("Content-Type")
	again.Header.Del("Content-Length")
	again.URL = &url.URL{Path: loginPath, RawQuery: url.Values{"next": {next}}.Encode()}
	again.RequestURI = again.URL.RequestURI()
	c.refusedLogin = &api.Error{Code: api.CodeUnauthorized, Message: why}
	w.replaceOK = status
	s.show(w, &call{Request: again}, caller{})
	return nil
}

func (s *Server) logout(w http.ResponseWriter, c *call) error {
	if id := sessionID(c.Request); id != "" {
		s.sessions.end(id)
	}
	setCookie(w, c.Request, "")
	http.Redirect(w, c.Request, loginPath, http.StatusSeeOther)
	return nil
}

// sendToLogin sends an unknown caller to the login page, in a way that suits the request.
func (s *Server) sendToLogin(w http.ResponseWriter, c *call, why error) error {
	switch {
	case acceptsSSE(c.Header):
		return why
	case c.Header.Get("Hx-Request") == "true": // a part of a page that is loaded by htmx
		current, _ := url.Parse(c.Header.Get("Hx-Current-Url"))
		if current == nil {
			current = &url.URL{Path: "/"}
		}
		w.Header().Set("Hx-Redirect", loginURL(current.RequestURI()))
		return why
	case c.Method == http.MethodPost:
		http.Redirect(w, c.Request, loginPath, http.StatusSeeOther)
	case crossSite(c.Request) && sessionID(c.Request) == "":
		// The browser may have a cookie, but does not send it if a link on another site was
		// followed.
		redirectByPage(w, c.URL.RequestURI())
	default:
		http.Redirect(w, c.Request, loginURL(c.URL.RequestURI()), http.StatusSeeOther)
	}
	return nil
}

func loginURL(next string) string {
	if next = LocalPath(next); next == "/" {
		return loginPath
	}
	return loginPath + "?" + url.Values{"next": {next}}.Encode()
}

// LocalPath returns where a login continues: at a path of this server, or at "/" if next could lead
// anywhere else.
func LocalPath(next string) string {
	u, err := url.Parse(next)
	switch {
	case err != nil || u.Scheme != "" || u.Host != "" || u.User != nil || u.Opaque != "",
		!strings.HasPrefix(next, "/"), strings.HasPrefix(next, "//"),
		strings.ContainsFunc(next, func(r rune) bool { return r == '\\' || r <= ' ' || r == 0x7f }),
		strings.HasPrefix(u.Path, "//"), strings.Contains(u.Path, `\`), u.Path == loginPath, u.Path == logoutPath:
		return "/"
	}
	u.Fragment = ""
	return u.RequestURI()
}

// crossSite returns whether a page of another site sent the browser here.
func crossSite(r *http.Request) bool { return r.Header.Get("Sec-Fetch-Site") == "cross-site" }

// redirectByPage sends a page that opens a local path. Unlike after a redirect, the browser then
// sends its cookie.
func redirectByPage(w http.ResponseWriter, path string) {
	path = html.EscapeString(path)
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = fmt.Fprintf(w, `<!DOCTYPE html><html lang="en"><title>provision</title><meta http-equiv="refresh" content="0;url=%s"><p><a href="%s">Continue</a></p></html>`, path, path)
}
