package reference

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const doctorPage = `# Doctor checks

<!-- Made from the code: UPDATE=1 go test ./docs/site/reference -->

` + "`provision doctor`" + ` runs these read-only checks. Their names are a stable interface for scripts. The
result ` + "`fail`" + ` means that an installation would fail, and ` + "`warn`" + ` that it may work. Both come with a hint.

| check | verifies that |
| --- | --- |
{{ range $name, $question := . }}| ` + "`{{ $name }}`" + ` | {{ $question }} |
{{ end }}`

// questions explains the checks. They have no common table in the code, because the command adds some to those of the package.
func questions() map[string]string {
	return map[string]string{
		"address":         "the advertised address is assigned to this host, and is in a DHCP subnet",
		"backups":         "the backup storage is reachable, writable and not full",
		"bmc":             "every BMC responds",
		"cache":           "the boot file cache is writable and has free space",
		"clock":           "this host's clock is in sync with the Image Factory and the BMCs",
		"configuration":   "provision.yaml is valid for both a command and the daemon",
		"dhcp":            "the presence or absence of other DHCP servers matches `dhcp.mode`",
		"factory":         "the Image Factory is reachable and has the nodes' images",
		"interface":       "the network interface is up, has a link, and has an MTU that firmware can use",
		"inventory":       "the inventory is readable and valid",
		"ipxe":            "the required iPXE binaries are present and usable",
		"machine configs": "the nodes' machine configs can be generated, as at the start of an installation",
		"ports":           "no other process is using the boot services' UDP or TCP ports",
		"power driver":    "the programs of each power driver are installed",
		"range":           "the DHCP ranges have enough free addresses for the nodes",
		"rights":          "the current user has the privileges that an installation needs",
		"secrets":         "secret files are not readable by other users",
		"state":           "the state directory is writable and has free space",
	}
}

// checkName matches the name of a check in a finding, in a call of named, and in a row of the table of checks.
var checkName = regexp.MustCompile(`(?:\bCheck: |\bnamed\()"([a-z ]+)"|\{"([a-z ]+)", (?:eachLink\()?check[A-Z]`)

// doctorChecks returns the page about the checks that the sources below root name.
func doctorChecks(root string) ([]byte, error) {
	// Glob fails only for a malformed pattern, and then no check is found.
	own, _ := filepath.Glob(filepath.Join(root, "provisioner/setup/doctor/*.go"))
	added, _ := filepath.Glob(filepath.Join(root, "cmd/provision/cli/*/*.go"))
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
