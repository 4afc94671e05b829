package managed_test

import (
	"encoding/base64"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/leaks"
	"github.com/talos-provision/provision/e2e/support/userdocs"
	"github.com/talos-provision/provision/internal/wording"
)

// marker is in every secret that the test chooses. Those that the product generates are read from its bundle.
const marker = "m4rked-s3cret-of-the-operator"

const (
	stateFolder = "/var/lib/provision"
	serveLog    = "/var/log/serve.log"
)

// careless is an operator who keeps each credential in the repository, and commits everything after each command.
type careless struct {
	t      *testing.T
	lab    *lab.Lab
	search *leaks.Search
}

// enter types a line that must succeed.
func (c careless) enter(line string) {
	c.t.Helper()

	const commit = " && git add -A && git commit -q --allow-empty -m Work"

	shown := c.lab.Type("export TERM=dumb; "+line+commit, commandTime, lab.NewUser(marker))
	c.search.LearnBundle(filepath.Join(lab.Folder, "configs/k8s-prod/secrets.yaml"))
	c.search.Text("the output of "+line, shown)
}

// try types a line whose page may assume another cluster, so it may fail. Without a terminal, no plan is confirmed.
func (c careless) try(line string) {
	c.t.Helper()
	c.enter("{ " + wording.Command("timeout", "20", "bash", "-c", strings.TrimPrefix(line, "sudo ")) + " </dev/null || true; }")
}

func TestI31NoTaskOfTheManualLeaksASecret(t *testing.T) {
	t.Parallel()

	readme, tasks := lab.ReadmeCommands(t, "../../README.md", false), commandsOfTaskPages(t)

	lab.RunFor(t, 40*time.Minute, func(files string) { lab.LinkReadersPrograms(t, files) }, func(l *lab.Lab) {
		rack := &fleet.Rack{Endpoint: netip.MustParseAddr("10.40.0.10")}
		f := l.StartEmulatedRack(fleet.Config{Cluster: "k8s-prod", Kubernetes: true, RegisterSchematics: true, Rack: rack}, marker, fleet.Card{Name: "eno1"})
		bare, pdu := startStranger(t, l, "10.99.0.12", ""), startStranger(t, l, "10.99.0.13", rootOfPDU)

		l.NewReader("")
		c := careless{t, l, leaks.New(t, marker, webhookKey)}
		c.enter("git init -q -b main")

		// The README needs no sops, and would otherwise offer to encrypt.
		l.Shell("mv " + lab.Bin + "/sops /run")

		for _, command := range readme {
			c.enter(command)
		}

		l.Shell("mv /run/sops " + lab.Bin)

		if tokens := c.search.LearnBundle(filepath.Join(lab.Folder, "configs/k8s-prod/secrets.yaml")); tokens < 4 {
			t.Fatalf("the search knows only %d secrets of the bundle", tokens)
		}

		f.StoreData("k8s-prod", marker)
		c.changeAndAdopt()

		// A device that looks like a server's BMC gets the address of a known one.
		impostor := startStranger(t, l, "10.99.0.14", rootOfServer)
		c.enter(`sed -i 's/10\.99\.0\.5/10.99.0.14/' nodes/k8s-prod/node-04.yaml`)
		c.serve()

		for _, line := range tasks {
			c.plantCredentials(line)
			c.try(line)
		}

		c.search.Commits(lab.Folder)
		c.search.Commits(lab.Folder + "/../adopted")
		c.search.Files(stateFolder)
		c.search.Files(serveLog)

		if snapshots, _ := filepath.Glob(stateFolder + "/backups/k8s-prod/etcd-*"); len(snapshots) == 0 {
			t.Error("the state has no etcd snapshot to search")
		}

		for _, s := range []*stranger{bare, pdu, impostor} {
			if s.received() == "" {
				t.Errorf("no command has met the device at %s", s.address)
			}

			c.search.Text("what "+s.address+" has received", s.received())
		}

		// The file has spare pages, so no write of the state has to fail.
		l.Shell("mount -o remount,size=64m /var/lib && ! cat /dev/zero >/var/lib/filler")
		c.enter("! provision healthz --ready")
	})
}

// changeAndAdopt gives the nodes a secret that no pattern could find, and a password in a plain patch. It then lets another repository take the cluster over.
func (c careless) changeAndAdopt() {
	c.t.Helper()

	c.lab.WriteFile("configs/k8s-prod/all/.gitignore", "/snmp.yaml\n")
	c.lab.WriteFile("configs/k8s-prod/all/snmp.yaml", "apiVersion: v1alpha1\nkind: ExtensionServiceConfig\nname: snmpd\n"+
		"configFiles: [{mountPath: /etc/snmpd.conf, content: 'community = "+marker+"'}]\n")
	c.lab.WriteFile("configs/k8s-prod/all/registry.yaml", "apiVersion: v1alpha1\nkind: RegistryAuthConfig\nname: registry.example.net\n"+
		"username: ada\npassword: "+marker+"\n")
	c.lab.SetKeys("provision.yaml", "upgrade: {poll: 500ms, grace: 2s, tryTimeout: 15s}\n") // emulated nodes settle at once
	c.enter("{ provision config diff --cluster k8s-prod; test $? = 1; }")
	c.enter("provision config apply --cluster k8s-prod --log-level debug")

	c.enter("git init -q ../adopted && cp configs/k8s-prod/talosconfig ../adopted && cd ../adopted && " +
		"provision cluster adopt k8s-prod --talosconfig talosconfig --state ~/adopted-state")
}

var webhookKey = base64.StdEncoding.EncodeToString([]byte(marker))

// serve starts a daemon whose credentials are in the repository. It ends with the lab.
func (c careless) serve() {
	c.t.Helper()

	c.lab.WriteFile("admin.token", marker+"-admin\n")
	c.lab.WriteFile("read.token", marker+"-read\n")
	c.lab.WriteFile("webhook.secret", "whsec_"+webhookKey+"\n")
	c.lab.WriteFile("webhook.url", "http://127.0.0.1:9/"+marker+"\n")
	c.lab.SetKeys("provision.yaml", "admin: {tokenFile: admin.token, readTokenFile: read.token}\n"+
		"webhooks: [{urlFile: webhook.url, secretFile: webhook.secret}]\n")

	c.enter(fmt.Sprintf("{ setsid -w sudo sh -c 'exec provision serve --log-level debug >%s 2>&1' </dev/null >/dev/null 2>&1 & } && "+
		"until provision reload 2>/dev/null; do kill -0 $! || exit; sleep 1; done", serveLog))
}

var credentialFlag = regexp.MustCompile(`--(identity|talosconfig|kubeconfig|secrets|password-file|token-file) (?:~/)?([\w.-]+)`)

// plantCredentials creates the files that a command reads. It runs it once more with those of the home in the repository.
func (c careless) plantCredentials(line string) {
	c.t.Helper()

	for _, match := range credentialFlag.FindAllStringSubmatch(line, -1) {
		content := []byte("# " + marker + "\n")
		if match[1] == "talosconfig" {
			content, _ = os.ReadFile(filepath.Join(lab.Folder, "configs/k8s-prod/talosconfig")) // the search fails earlier without it
		}

		c.lab.WriteFile(match[2], string(content))
	}

	if inRepository := strings.ReplaceAll(line, "~/", ""); inRepository != line {
		c.try(inRepository)
	}
}

// commandsOfTaskPages returns each call of provision once, except for the demos and the daemon, which runs already.
func commandsOfTaskPages(t *testing.T) (lines []string) {
	t.Helper()

	const root = "../.."

	wanted, unwanted := regexp.MustCompile(`^(sudo )?provision `), regexp.MustCompile(`provision (demo|serve --config)`)

	for _, page := range userdocs.Pages(t, root) {
		if filepath.Dir(page) != "docs" {
			continue
		}

		for _, s := range userdocs.Snippets(t, root, page) {
			for _, c := range userdocs.Commands(s) {
				if wanted.MatchString(c.Text) && !unwanted.MatchString(c.Text) && !slices.Contains(lines, c.Text) {
					lines = append(lines, c.Text)
				}
			}
		}
	}

	// Encryption comes last, because plain secrets are the default, and are easier to leak.
	encrypts := func(line string) int { return strings.Count(line, "--sops") }
	slices.SortStableFunc(lines, func(a, b string) int { return encrypts(a) - encrypts(b) })

	return lines
}
