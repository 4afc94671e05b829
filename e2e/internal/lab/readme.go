package lab

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// ReadmeCommands returns the README's commands for a rack. With bond, its `cluster init` for a bond
// replaces the plain one.
func ReadmeCommands(t testing.TB, file string, bond bool) []string {
	t.Helper()
	readme, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(strings.ReplaceAll(string(readme), "\\\n", ""), "\n## Install a rack\n")
	section, _, _ = strings.Cut(section, "\n## ")
	block := regexp.MustCompile("(?s)```\\w*\n(provision init.*?)\n```").FindStringSubmatch(section)
	forBond := regexp.MustCompile(`(?m)^provision cluster init .*--bond.*`).FindString(section)
	if block == nil || forBond == "" {
		t.Fatal(`the README's section "Install a rack" lacks the block that begins with "provision init", or the one with --bond`)
	}
	commands := strings.Split(block[1], "\n")
	for i, command := range commands {
		if bond && strings.HasPrefix(command, "provision cluster init") {
			commands[i] = forBond
		}
	}
	return commands
}

// NewUser returns the answers of somebody who knows only the password of the BMCs. They accept every
// proposal and confirm every plan.
func NewUser(password string) func(question string) string {
	return func(question string) string {
		switch {
		case strings.Contains(question, "Type yes"):
			return "yes"
		case strings.Contains(question, "password"):
			return password
		}
		return ""
	}
}
