package allowlist

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

var (
	// interpreter matches programs that run a script, which they may also find in their working directory.
	interpreter = regexp.MustCompile(`^((ba|da|a|z|k|c|tc|fi)?sh|pwsh|python|pypy|perl|ruby|php|lua|tclsh|node|nodejs|deno|bun|npm|npx|yarn|uv|uvx|[gmn]?awk|sed|g?make|just|task|mise|go|java|ansible-playbook|helmfile)[\d.]*$`)
	// wrapper matches programs whose arguments are another command.
	wrapper = regexp.MustCompile(`^(env|sudo|doas|runuser|timeout|nice|ionice|nohup|setsid|stdbuf|flock|xargs|busybox)$`)
	script  = regexp.MustCompile(`\.(sh|bash|py|pl|rb|php|lua|tcl|[cm]?js|ts|ps1|awk)$`)
)

// code returns the word by which a command runs a file of a commit, or "". A file that is only read, such as the input of
// `op inject`, is no code. dir is the command's working directory.
func code(words []string, dir, repository string) string {
	if filepath.Base(filepath.Dir(repository)) == "generations" { // the other checkouts, and the link to the current one
		repository = filepath.Dir(filepath.Dir(repository))
	}
	resolve := func(word string) string {
		if filepath.IsAbs(word) {
			return filepath.Clean(word)
		}
		return filepath.Join(dir, word)
	}
	ofCommit := func(word string) bool {
		target, err := filepath.EvalSymlinks(resolve(word))
		return within(repository, resolve(word)) || err == nil && within(repository, target)
	}
	for i, word := range words {
		isProgram := i == 0 || words[i-1] == "--" || wrapper.MatchString(filepath.Base(words[0]))
		_, value, _ := strings.Cut(word, "=")
		switch {
		case i == 0 && strings.Contains(word, "/") && ofCommit(word):
			return word
		case isProgram && interpreter.MatchString(filepath.Base(word)) && ofCommit(scriptOf(words[i+1:], resolve)):
			return word
		case i > 0 && slices.ContainsFunc([]string{word, value}, func(w string) bool { return ofCommit(w) && isRunnable(resolve(w)) }):
			return word
		}
	}
	return ""
}

// scriptOf returns the first argument of an interpreter that is a path, or else its working directory.
func scriptOf(arguments []string, resolve func(string) string) string {
	for _, word := range arguments {
		if word == "-m" { // Python looks for the module in its working directory first
			break
		}
		if _, err := os.Lstat(resolve(word)); err == nil || strings.Contains(word, "/") {
			return word
		}
	}
	return "."
}

func isRunnable(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && (info.Mode()&0o111 != 0 || script.MatchString(path))
}

// Programs returns an error for each program that a plan of the nodes may run, which includes sops.
func Programs(folder string, nodes []inventory.Node) inventory.Findings {
	running := slices.DeleteFunc(slices.Clone(fields), func(f field) bool {
		return f.kind != program && f.kind != key || strings.HasPrefix(f.path, "upgrade.hooks.") || f.path == "bootstrap.program"
	})
	running = append(running, field{"bmc.passwordFile", key, func(n node) []value {
		if !isEncrypted(n.BMC.PasswordFile) {
			return nil
		}
		return plain(n.BMC.PasswordFile)
	}})
	findings := Allowed{}.refusals(Remedy{}, running, string(filepath.Separator), folder, nodes)
	for i, f := range findings {
		if f.Rule == inventory.RuleNotAllowed {
			findings[i].Message, findings[i].Hint = fmt.Sprintf("%s needs a program, and --no-exec runs none", f.Field), "plan without --no-exec once you trust these files"
		}
	}
	return findings
}
