package lab

import (
	"net/http"
	"net/http/cgi" //nolint:gosec // serves only the lab
	"os/exec"
)

const (
	gitHost = "git.example"
	gitRoot = "/run/lab/git"
)

// gitServer is git's own HTTP server, with the empty repository fleet.git. Everybody may push.
func (l *Lab) gitServer() http.Handler {
	l.t.Helper()
	l.Shell("git init -q --bare -b main " + gitRoot + "/fleet.git && git -C " + gitRoot + "/fleet.git config http.receivepack true")
	git, err := exec.LookPath("git")
	l.check(err)
	return &cgi.Handler{Path: git, Dir: gitRoot, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + gitRoot, "GIT_HTTP_EXPORT_ALL=1"}}
}
