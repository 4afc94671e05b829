// Package outlet runs the power drivers of provision.yaml: commands that switch a PDU outlet, a smart plug, or whatever
// else powers a machine without a BMC. It does not know whose machine an outlet feeds, so only package power switches one.
package outlet

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/input"
)

// Driver is an entry of powerDrivers. The comments of its fields are the meanings in docs/reference/configuration.md.
type Driver struct {
	// Name is what nodes select with `power.driver`.
	Name string `yaml:"name"`
	// Parameters are the names that a node must set in `power.parameters`, each with a regular expression for its whole
	// value. An empty one allows a number without leading zeros. `{name}` in an argument is replaced by the value.
	Parameters map[string]string `yaml:"parameters"`
	// On is the command that switches on, as a list. No command runs in a shell, and their output is never logged.
	On []string `yaml:"on"`
	// Off is the command that cuts the power. It is optional, and requires `status`.
	Off []string `yaml:"off"`
	// Status is the command that prints the power state. It is optional. Without it, the state is unknown.
	Status []string `yaml:"status"`
	// StatusOn is a regular expression for the whole output of `status` if the power is on. Empty means `on`.
	StatusOn string `yaml:"statusOn"`
	// StatusOff is the same if the power is off. Empty means `off`. Any other output is an error.
	StatusOff string `yaml:"statusOff"`
	// NetworkBoot is an optional command that sets a one-time network boot. A job executes it before it switches the power.
	NetworkBoot []string `yaml:"networkBoot"`
	// Env has variables that the commands get in addition to those of `provision`, such as the path of a file with a password.
	Env map[string]string `yaml:"env"`
	// Timeout limits each command, and the wait until `status` confirms a change. 0 means 30s.
	Timeout time.Duration `yaml:"timeout"`
	// OffTime is how long the power stays off in a power cycle. 0 means 10s.
	OffTime time.Duration `yaml:"offTime"`
}

const (
	defaultTimeout = 30 * time.Second
	defaultOffTime = 10 * time.Second
	// number is the default pattern. It allows no host, to which a commit could send the driver's password, and no
	// leading zero, which net-snmp reads as octal.
	number = `0|[1-9][0-9]{0,3}`
)

var (
	word        = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]*$`)
	placeholder = regexp.MustCompile(`\{[A-Za-z][A-Za-z0-9_-]*\}`)
)

// Drivers are all drivers of provision.yaml.
type Drivers []Driver

// Check returns the first mistake. The error begins with its key.
func (all Drivers) Check() error {
	for i, d := range all {
		err := d.check()
		if slices.ContainsFunc(all[:i], func(other Driver) bool { return other.Name == d.Name }) {
			err = input.KeyErrorf(".name", " is %q, like that of another driver: rename one", d.Name)
		}
		if err != nil {
			return input.BelowKey(fmt.Sprintf("powerDrivers[%d]", i), err)
		}
	}
	return nil
}

// command is a command of a driver with its key.
type command struct {
	key  string
	argv []string
}

// commands returns those that the driver has.
func (d Driver) commands() []command {
	all := []command{{"on", d.On}, {"off", d.Off}, {"status", d.Status}, {"networkBoot", d.NetworkBoot}}
	return slices.DeleteFunc(all, func(c command) bool { return len(c.argv) == 0 })
}

func (d Driver) check() error {
	switch {
	case !word.MatchString(d.Name):
		return input.KeyErrorf("", " has the name %q: use letters, digits and hyphens, such as rack-pdu", d.Name)
	case len(d.On) == 0:
		return input.KeyErrorf("", " has no command on: add one, such as on: [wakeonlan, %q]", "{mac}")
	case len(d.Off) > 0 && len(d.Status) == 0:
		return input.KeyErrorf(".off", " requires status, which shows whose machine an outlet feeds: add it to %s", d.Name)
	case d.Timeout < 0 || d.OffTime < 0:
		return input.KeyErrorf("", " has the timeout %s and the offTime %s: a duration cannot be negative", d.Timeout, d.OffTime)
	}
	patterns := map[string]string{"statusOn": d.StatusOn, "statusOff": d.StatusOff}
	for name, pattern := range d.Parameters {
		patterns["parameters."+name] = pattern
	}
	for _, key := range slices.Sorted(maps.Keys(patterns)) {
		if _, err := regexp.Compile(patterns[key]); err != nil {
			return input.KeyErrorf("."+key, " is not a regular expression: %w", err)
		}
	}
	return d.checkPlaceholders()
}

func (d Driver) checkPlaceholders() error {
	for _, c := range d.commands() {
		if c.argv[0] == "" || placeholder.MatchString(c.argv[0]) {
			return input.KeyErrorf("."+c.key, " must begin with a program, which cannot have a parameter")
		}
		for _, used := range placeholder.FindAllString(strings.Join(c.argv, " "), -1) {
			if _, declared := d.Parameters[strings.Trim(used, "{}")]; !declared {
				return input.KeyErrorf("."+c.key, " uses %s: declare it under parameters", used)
			}
		}
	}
	// Otherwise nodes that differ only in this parameter would share an outlet.
	for _, name := range slices.Sorted(maps.Keys(d.Parameters)) {
		for _, c := range d.commands() {
			if c.key != "networkBoot" && !strings.Contains(strings.Join(c.argv, " "), "{"+name+"}") {
				return input.KeyErrorf("."+c.key, " does not use {%s}: on, off and status must use every parameter", name)
			}
		}
	}
	return nil
}

// Programs returns the programs that the driver runs, each once.
func (d Driver) Programs() (programs []string) {
	for _, c := range d.commands() {
		programs = append(programs, c.argv[0])
	}
	slices.Sort(programs)
	return slices.Compact(programs)
}

// matches reports whether all of a text matches a pattern, or else its default.
func matches(pattern, fallback, text string) bool {
	matched, err := regexp.MatchString(`^(?s:`+cmp.Or(pattern, fallback)+`)$`, text)
	return err == nil && matched
}
