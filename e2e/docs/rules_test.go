package docs

import (
	"path"
	"regexp"
	"testing"

	"github.com/talos-provision/provision/e2e/support/userdocs"
)

// way is how a command is proven.
type way string

const (
	executed  way = "executed"  // executed in the page's environment
	elsewhere way = "elsewhere" // by a test in another package, or by a target whose tests are named
	excused   way = "excused"   // tests cannot execute it, and docs/contributing/coverage.md says why
)

// rule says how the commands that it matches are proven. The first rule that matches is used.
type rule struct {
	page  string         // a pattern of path.Match, PAGE#SECTION, or "" for every page
	match *regexp.Regexp // of the whole command
	way   way
	// as is the command that runs instead, with $1 for a group of match. "" means the command
	// itself.
	as string
	// before and after are shell commands. They create what the reader has, and do what the page
	// describes in words. DOC_OUTPUT is the output that the page shows.
	before, after string
	status        int    // the expected exit status
	says          string // a pattern that the output must match
	// example means that the page shows the output for docs/examples, which another test compares.
	example bool
	by      string // the tests, or words in docs/contributing/coverage.md
}

// covers reports whether the rule is for a command.
func (r rule) covers(c userdocs.Command) bool {
	if r.page != "" && r.page != sectionOf(c.Snippet) {
		if ok, err := path.Match(r.page, c.Page); !ok || err != nil {
			return false
		}
	}
	return r.match.FindString(c.Text) == c.Text
}

// ruleFor returns the rule for a command.
func ruleFor(c userdocs.Command) (rule, bool) {
	for _, r := range rules {
		if r.covers(c) {
			return r, true
		}
	}
	return rule{}, false
}

// place is a path or address that differs between the environment and a reader's host.
type place struct{ documented, here string }

var places = []place{
	{"/etc/provision/provision.yaml", "{{dir}}/provision.yaml"},
	{"/etc/provision", "{{dir}}/etc"},
	{"/var/lib/provision", "{{dir}}/state"},
	{"/var/cache/provision", "{{dir}}/cache"},
	{"/usr/lib/ipxe", "{{dir}}/ipxe"},
	{"/srv/", "{{dir}}/srv/"},
	{"/dev/sda", "/dev/vda"},
	{"10.99.0.0/24", "{{bmcs}}"},
	{"k8s-dev", "k8s-prod"},
	{"BMC_PASSWORD=…", `BMC_PASSWORD="$(cat {{dir}}/bmc-password)"`},
	{"BMC_PASSWORD=...", `BMC_PASSWORD="$(cat {{dir}}/bmc-password)"`},
}

// standIns replace programs that would change the host. The values are patterns for their
// arguments.
var standIns = map[string]string{
	"apt-get": `install (ipxe|\./(dist/)?provision_\S+\.deb)|(remove|purge) provision`,
	"install": `(\S*(bin|provision_VERSION_linux_amd64)/(provision|fleetsim) )+/usr/local/bin/|-D -m 644 \S+ /etc/(systemd/system/provision\.service|sysusers\.d/provision\.conf)|` +
		`-m 600 /dev/null \S+/etc/secrets\.env`,
	"setcap":           `cap_net_bind_service,cap_net_raw\+ep /usr/local/bin/provision`,
	"sudoedit":         `\S+/(provision\.yaml|secrets\.env)`,
	"systemctl":        `daemon-reload|enable --now provision|restart provision`,
	"systemd-sysusers": ``,
}

func re(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?s)^(?:` + pattern + `)$`) }

// Every rule must be used. An unused rule would hide that a command has been removed.
func TestEveryRuleIsUsed(t *testing.T) {
	t.Parallel()
	used := map[string]bool{}
	for _, page := range userdocs.Pages(t, root) {
		for _, s := range userdocs.Snippets(t, root, page) {
			for _, c := range userdocs.Commands(s) {
				if r, ok := ruleFor(c); ok {
					used[r.page+r.match.String()] = true
				}
			}
		}
	}
	for _, r := range rules {
		if !used[r.page+r.match.String()] {
			t.Errorf("no command of %q is like %s: take the rule away", r.page, r.match)
		}
	}
}
