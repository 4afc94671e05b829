package cli_test

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/support/userdocs"
	"github.com/talos-provision/provision/inventory"
)

var (
	// advisedCommand finds a command in a sentence, after "next:" and its like, or on a line of its own.
	advisedCommand = regexp.MustCompile("`((?:sudo )?provision [a-z][^`\n]*)`|(?m)(?:[Nn]ext: |then: |later: |retry: |resume: |^ +)((?:sudo )?provision [a-z][^`\n]*)$")
	unfilledName   = regexp.MustCompile(`\b(NAME|NODE|NODES|HOST|CLUSTER)\b`)
	// missingArgument is the error for a sentence that only names a command or a flag.
	missingArgument = regexp.MustCompile(`received 0|flag needs an argument`)
	// soundCommands has the lines that have been parsed, because polls print them again and again.
	soundCommands sync.Map
)

// checkAdvice fails a test whose command has printed one that provision would reject (I24). Help shows usage, not advice.
func checkAdvice(t *testing.T, args []string, r result) {
	t.Helper()
	if strings.Contains(r.out, "\nUsage:\n") {
		return
	}
	if slices.Contains(args, "markdown") { // its reader sees no escapes
		r.out = strings.ReplaceAll(r.out, `\`, "")
	}
	config := ""
	if i := slices.Index(args, "--config"); i >= 0 && i+1 < len(args) {
		config = args[i+1]
	}
	for _, match := range advisedCommand.FindAllStringSubmatch(r.out+r.err, -1) {
		line, _, _ := strings.Cut(match[1]+match[2], "   # ")
		if _, known := soundCommands.Load(config + line); known {
			continue
		}
		if fault := findFaultIn(line, config); fault != "" {
			t.Errorf("provision %s advises `%s`: %s", strings.Join(args, " "), line, fault)
			continue
		}
		soundCommands.Store(config+line, true)
	}
}

// findFaultIn checks the selection too, if config names the settings of the reader.
func findFaultIn(line, config string) string {
	if unfilledName.MatchString(line) {
		return "it has a placeholder"
	}
	for _, args := range userdocs.Invocations(line, "provision") {
		named, err := cli.Parse(args)
		isOnlyNamed := err != nil && !slices.Contains(args, "--cluster") && missingArgument.MatchString(err.Error())
		if err != nil && !isOnlyNamed {
			return err.Error()
		}
		if _, err := inventory.ParseHostlist(named.Nodes); named.Nodes != "" && err != nil {
			return err.Error()
		}
		if err := checkSelection(named, config); err != nil {
			return err.Error()
		}
	}
	return ""
}

// checkSelection fails if a command names nodes that the inventory lacks.
func checkSelection(named cli.Selection, config string) error {
	worksWithoutFile := named.Command == "remove" || named.Command == "release"
	if named.Nodes == "" || config == "" || worksWithoutFile {
		return nil
	}
	tree := loadOwnInventory(config)
	if tree == nil {
		return nil
	}
	_, err := tree.Select(inventory.Selection{Cluster: named.Cluster, Nodes: []string{named.Nodes}})
	return err
}

// loadOwnInventory returns nil if a daemon has the inventory, or if the test has broken it.
func loadOwnInventory(config string) *inventory.Tree {
	c, err := settings.Load(config, settings.Overrides{})
	if err != nil || c.Client.Server != "" || c.Serve.Git.URL != "" {
		return nil
	}
	tree, findings, err := inventory.Load(c.Inventory)
	if err != nil || findings.HasErrors() {
		return nil
	}
	return tree
}

var configOfInlineCommand = regexp.MustCompile(" --config [^ `]+`")

// withoutConfig removes the test's own --config from the commands in sentences.
func withoutConfig(text string) string { return configOfInlineCommand.ReplaceAllString(text, "`") }

func TestTheHarnessFindsBrokenAdvice(t *testing.T) {
	t.Parallel()
	site := bootedSite{t, t.TempDir()}
	site.put("provision.yaml", "inventory: nodes\n")
	for _, name := range []string{"node-01", "node-02", "node-03"} {
		site.put("nodes/prod/"+name+".yaml", "install: false\nboardSerial: board-of-"+name+"\n")
	}
	for line, isBroken := range map[string]bool{
		"provision install --cluster prod --node node-04":             true,
		"sudo provision install --cluster prod --node 'node-[01-03]'": false,
		"provision install --reinstall":                               false,
		"provision resume --cluster NAME":                             true,
		"provision resume --cluster prod --identity key.txt --nope":   true,
		"provision stop --cluster prod --node node-01":                true,
		"provision cluster rotate prod test":                          true,
		"provision release 'node-[01' --cluster prod":                 true,
	} {
		if fault := findFaultIn(line, site.path("provision.yaml")); (fault != "") != isBroken {
			t.Errorf("%s: got %q", line, fault)
		}
	}
}
