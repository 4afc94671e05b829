package reference

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const doctorPage = `# Checks of the doctor

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

` + "`provision doctor`" + ` makes these checks, and changes nothing. Their names are the stable interface for scripts. The
result ` + "`fail`" + ` means that a run would fail, and ` + "`warn`" + ` that it may work. Both come with a hint.

| check | it asks whether |
| --- | --- |
{{ range $name, $question := . }}| ` + "`{{ $name }}`" + ` | {{ $question }} |
{{ end }}`

// questions explains the checks. They have no common table in the code, because the command adds some to those of the package.
func questions() map[string]string {
	return map[string]string{
		"address":         "this host has the address that machines are told, and whether it lies in a subnet of DHCP",
		"bmc":             "every BMC answers",
		"cache":           "the folder of the boot files can be written and has room",
		"clock":           "this host's clock agrees with those of the Image Factory and the BMCs",
		"configuration":   "a run and the daemon accept provision.yaml",
		"dhcp":            "another DHCP server answers, and whether that fits `dhcp.mode`",
		"factory":         "the Image Factory answers and has the images of the nodes",
		"interface":       "the network interface is up, has a link, and has an MTU that firmware can use",
		"inventory":       "the inventory can be read and has no errors",
		"ipxe":            "the iPXE binaries for the nodes are there and usable",
		"machine configs": "the machine configs of the nodes can be made, as a run checks first",
		"ports":           "another program has a UDP or TCP port of the boot services",
		"range":           "the ranges of DHCP have enough free addresses for the nodes",
		"rights":          "a run needs more rights than this user has",
		"secrets":         "others can read a file with a secret",
		"state":           "the folder of the state can be written and has room",
	}
}

// checkName matches the name of a check in a finding, in a call of named, and in a row of the table of checks.
var checkName = regexp.MustCompile(`(?:\bCheck: |\bnamed\()"([a-z ]+)"|\{"([a-z ]+)", (?:eachLink\()?check[A-Z]`)

// doctorChecks returns the page about the checks that the sources below root name.
func doctorChecks(root string) ([]byte, error) {
	// Glob fails only for a malformed pattern, and then no check is found.
	own, _ := filepath.Glob(filepath.Join(root, "provisioner/doctor/*.go"))
	added, _ := filepath.Glob(filepath.Join(root, "cmd/provision/*.go"))
	known, found := questions(), map[string]string{}
	for _, file := range slices.Concat(own, added) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file) //nolint:gosec // a file of the repository
		if err != nil {
			return nil, fmt.Errorf("read the checks of the doctor: %w", err)
		}
		for _, match := range checkName.FindAllStringSubmatch(string(source), -1) {
			name := match[1] + match[2]
			if found[name] = known[name]; found[name] == "" {
				return nil, fmt.Errorf("the check %q of %s is not explained: add it to questions in docs/site/reference/doctor.go", name, file)
			}
		}
	}
	if len(found) != len(known) {
		return nil, fmt.Errorf("the code has %d checks of the doctor, and docs/site/reference/doctor.go explains %d: have they moved?", len(found), len(known))
	}
	return fill("the doctor", doctorPage, found)
}
