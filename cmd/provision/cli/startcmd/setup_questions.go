package startcmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/inventorycmd"
	"github.com/talos-provision/provision/cmd/provision/cli/machinecmd"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

var questions = []session.Question[setup]{
	{
		Flag: "interface", Help: "this host's interface in the provisioning network",
		Ask: "Which interface of this host is in the network that the servers boot from?", Propose: likelyPort, Set: setPort,
	},
	{
		Flag: "other-dhcp", Help: "another DHCP server leases addresses in that network: yes or no",
		Ask: "Does another DHCP server lease addresses in that network? (yes or no)", Propose: func(*setup) string { return "no" },
		Set: func(s *setup, answer string) error { return setYes(&s.Proxy, answer) },
	},
	{
		Flag: "range", Help: "DHCP range that this host leases to servers: FIRST-LAST",
		Ask: "Which addresses may this host lease to the servers? (FIRST-LAST)", Propose: likelyRange, Set: setRange, Known: usesProxy,
	},
	{
		Flag: "gateway", Help: "gateway of that network; none for a network without one",
		Ask: "What is the gateway of that network? (none for a network without one)", Propose: likelyGateway, Set: setGateway,
	},
	{
		Flag: "dns", Help: "one or two DNS servers that the servers can reach, comma-separated; none for the Talos defaults",
		Ask: "Which DNS servers do the servers use? (one or two, comma-separated; none for Talos' public defaults)", Propose: likelyDNS, Set: setDNS,
	},
	{
		Flag: "cluster", Help: "name of the first cluster",
		Ask:     "What is the first cluster called?",
		Propose: likelyCluster,
		Set: func(s *setup, answer string) error {
			if !inventorycmd.ClusterName.MatchString(answer) {
				return fmt.Errorf("%q is not a valid cluster name: use one without spaces or slashes", answer)
			}
			s.cluster = answer
			return nil
		},
	},
	{
		Flag: "bmc", Help: "network or addresses of the servers' BMCs, such as 10.99.0.0/28",
		Ask:   "Where are the servers' BMCs? (a network such as 10.99.0.0/28, or comma-separated addresses; leave it empty to name them later)",
		Known: (*setup).hasBMCAddresses,
		Set: func(s *setup, answer string) error {
			if !session.IsPlain(answer, ":,[]") {
				return fmt.Errorf("%q is neither a network nor a comma-separated list of addresses", answer)
			}
			s.bmcs = answer
			return machinecmd.CheckBMCURLs(answer)
		},
	},
	{
		Flag: "bmc-username", Help: "BMC username",
		Ask: "What is the BMC username?", Propose: func(*setup) string { return "provisioner" }, Known: (*setup).hasCredentials,
		Set: func(s *setup, answer string) error {
			if s.Username = answer; answer == "" {
				return errors.New("the username is missing")
			}
			return nil
		},
	},
	{
		Flag: "bmc-password-file", Help: "file with the BMC password (default: the environment variable BMC_PASSWORD)",
		Ask:   "What is the BMC password? (hidden, and saved to a file that only you can read; leave it empty to use the variable BMC_PASSWORD)",
		Known: (*setup).hasCredentials,
		Set: func(s *setup, answer string) error {
			s.PasswordFile = answer
			return nil
		},
		SetSecret: func(s *setup, secret string) error {
			if s.password = secret; secret != "" {
				s.PasswordFile = filepath.Join(filepath.Dir(s.file), passwordFile)
			}
			return nil
		},
	},
	{
		Flag: "fetch-ipxe", Help: "download the iPXE binaries, as provision assets ipxe does: yes or no",
		Ask: "The servers load the iPXE bootloader from this host. Download it now? (yes or no)",
		Propose: func(s *setup) string {
			if s.attended || os.Getenv("PROVISION_IPXE_FROM") != "" {
				return "yes"
			}
			return "no" // a script downloads nothing that it has not asked for
		},
		Set: func(s *setup, answer string) error { return setYes(&s.fetchesIPXE, answer) },
	},
}

func usesProxy(s *setup) bool { return s.Proxy }

func setYes(value *bool, answer string) error {
	if *value = strings.EqualFold(answer, "yes"); !*value && !strings.EqualFold(answer, "no") {
		return fmt.Errorf("%q is neither yes nor no", answer)
	}
	return nil
}
