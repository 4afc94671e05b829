package operator_test

import (
	"encoding/json"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
)

// views are the screens of the operator at one moment. Each is only read if it is needed.
type views struct {
	w       *world
	status  string
	isReady bool
	screens map[string]*process
}

var readyHeadline = regexp.MustCompile(`(?m)^\S+ is Ready\b`)

// look reads the status, and lets the judge compare it with the machines.
func (w *world) look() *views {
	v := w.readViews()
	w.judge.checkViews(v)

	return v
}

func (w *world) readViews() *views {
	v := &views{w: w, screens: map[string]*process{}}
	v.status = v.read("provision status")

	if w.story.hasDaemon {
		v.isReady = len(readyHeadline.FindAllString(v.status, -1)) == len(w.listClusters())
	} else {
		v.isReady = len(findNextSteps(v.status)) == 0 && v.passHealth()
	}

	return v
}

func (v *views) read(command string) string {
	if v.screens[command] == nil {
		v.screens[command] = v.w.ask(command)
		v.w.note("> %s\n%s", command, indent(v.screens[command].readOutput()))
	}

	return v.screens[command].readOutput()
}

func formatHealth(cluster string) string { return "provision cluster health " + cluster }

func (v *views) readHealth(cluster string) string {
	return v.read(formatHealth(cluster))
}

func (v *views) readPlan(cluster string) string { return v.read("provision plan --cluster " + cluster) }

// callsReady reports whether the program has nothing to say about a cluster, other than that it is healthy and in sync.
func (v *views) callsReady(cluster string) bool {
	if v.w.story.hasDaemon {
		return slices.Contains(readyHeadline.FindAllString(v.status, -1), cluster+" is Ready")
	}

	hasAdvice := len(findCommands(v.readHealth(cluster))) > 0

	return v.screens[formatHealth(cluster)].hasSucceeded() && !hasAdvice && len(findNextSteps(v.status)) == 0
}

func (v *views) passHealth() bool {
	return !slices.ContainsFunc(v.w.listClusters(), func(cluster string) bool { return !v.callsReady(cluster) })
}

// printedPlan has fields of `provision plan -o json`.
type printedPlan struct {
	api.Plan
	Condition api.Condition
	Rollouts  []api.Rollout
	Summary   string
}

// readPlan returns that of the first cluster, or nil if there is none.
func (w *world) readPlan() *printedPlan {
	output := w.ask("provision plan -o json --cluster prod 2>/dev/null").readOutput()

	var plan printedPlan
	if err := json.Unmarshal([]byte(output), &plan); err != nil {
		return nil
	}

	w.note("the plan: %s; %+v", plan.Summary, plan.Rollouts)

	return &plan
}

var (
	dashboardCondition = regexp.MustCompile(`(?s)<section id="condition".*?</section>`)
	dashboardCommand   = regexp.MustCompile(`(?s)<h2>(.*?)</h2>.*?<dt>next</dt><dd>(.*?)</(?:p|pre)>`)
	htmlTag            = regexp.MustCompile(`<[^>]*>`)
)

// readDashboard returns the condition on the page of a cluster, as text.
func (w *world) readDashboard(cluster string) string {
	link, err := url.Parse(strings.TrimSpace(w.ask("provision dashboard 2>/dev/null").readOutput()))
	if err != nil {
		w.t.Fatal(err)
	}

	jar, _ := cookiejar.New(nil) // it never fails
	browser := &http.Client{Jar: jar, Timeout: patience}
	defer browser.CloseIdleConnections()

	w.fetchPage(browser, link.String())
	section := dashboardCondition.FindString(w.fetchPage(browser, "http://"+link.Host+"/clusters/"+cluster))
	section = dashboardCommand.ReplaceAllString(section, "\n  $1\n  next: $2\n\n")
	section = strings.NewReplacer("<code>", "`", "</code>", "`").Replace(section)

	return html.UnescapeString(htmlTag.ReplaceAllString(section, ""))
}

func (w *world) fetchPage(browser *http.Client, address string) string {
	request, err := http.NewRequestWithContext(w.t.Context(), http.MethodGet, address, http.NoBody)
	if err != nil {
		w.t.Fatal(err)
	}

	response, err := browser.Do(request)
	if err != nil {
		w.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()

	page, err := io.ReadAll(response.Body)
	if err != nil {
		w.t.Fatal(err)
	}

	return string(page)
}

var (
	nextStep = regexp.MustCompile(`(?m)^ *next: (.+)$`)
	// printedCommand finds a command in a sentence, after a label, on a line of its own, or after the heading of a rollout.
	printedCommand = regexp.MustCompile("`((?:sudo )?(?:provision|git) [a-z][^`\n]*)`" +
		`|(?m)(?:[a-z]: |^ +)((?:sudo )?(?:provision|git) [a-z][^\n]*)$` +
		`|\((provision [a-z][^)\n]*)\)`)
	settingsFlag = regexp.MustCompile(" --config [^\\s`]+")
	hostlist     = regexp.MustCompile(`node-(?:\d+|\[[\d,-]+\])`)
)

func findNextSteps(screen string) []string { return collectCommands(nextStep, screen) }

func findCommands(screen string) []string { return collectCommands(printedCommand, screen) }

func collectCommands(pattern *regexp.Regexp, screen string) (commands []string) {
	for _, match := range pattern.FindAllStringSubmatch(screen, -1) {
		commands = append(commands, cleanCommand(strings.Join(match[1:], "")))
	}

	return commands
}

func cleanCommand(line string) string {
	command, _, _ := strings.Cut(line, "   # ")
	command = settingsFlag.ReplaceAllString(command, "") // the clone has the settings

	return strings.TrimPrefix(command, "sudo ")
}

func findNodes(text string) (names []string) {
	for _, list := range hostlist.FindAllString(text, -1) {
		listed, _ := inventory.ParseHostlist(list)
		names = append(names, listed...)
	}

	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func namesNode(text, name string) bool { return slices.Contains(findNodes(text), name) }
