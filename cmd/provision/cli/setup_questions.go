package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

var questions = []question[setup]{
	{
		flag: "interface", help: "this host's interface in the provisioning network",
		ask: "Which interface of this host is in the network that the servers boot from?", propose: likelyPort, set: setPort,
	},
	{
		flag: "other-dhcp", help: "another DHCP server leases addresses in that network: yes or no",
		ask: "Does another DHCP server lease addresses in that network? (yes or no)", propose: func(*setup) string { return "no" },
		set: func(s *setup, answer string) error { return setYes(&s.Proxy, answer) },
	},
	{
		flag: "range", help: "DHCP range that this host leases to servers: FIRST-LAST",
		ask: "Which addresses may this host lease to the servers? (FIRST-LAST)", propose: likelyRange, set: setRange, known: usesProxy,
	},
	{
		flag: "gateway", help: "gateway of that network; none for a network without one",
		ask: "What is the gateway of that network? (none for a network without one)", propose: likelyGateway, set: setGateway,
	},
	{
		flag: "dns", help: "one or two DNS servers that the servers can reach, comma-separated; none for the Talos defaults",
		ask: "Which DNS servers do the servers use? (one or two, comma-separated; none for Talos' public defaults)", propose: likelyDNS, set: setDNS,
	},
	{
		flag: "cluster", help: "name of the first cluster",
		ask:     "What is the first cluster called?",
		propose: likelyCluster,
		set: func(s *setup, answer string) error {
			if !clusterName.MatchString(answer) {
				return fmt.Errorf("%q is not a valid cluster name: use one without spaces or slashes", answer)
			}
			s.cluster = answer
			return nil
		},
	},
	{
		flag: "bmc", help: "network or addresses of the servers' BMCs, such as 10.99.0.0/28",
		ask:   "Where are the servers' BMCs? (a network such as 10.99.0.0/28, or comma-separated addresses; leave it empty to name them later)",
		known: (*setup).hasBMCAddresses,
		set: func(s *setup, answer string) error {
			if !isPlain(answer, ":,[]") {
				return fmt.Errorf("%q is neither a network nor a comma-separated list of addresses", answer)
			}
			s.bmcs = answer
			return checkBMCURLs(answer)
		},
	},
	{
		flag: "bmc-username", help: "BMC username",
		ask: "What is the BMC username?", propose: func(*setup) string { return "provisioner" }, known: (*setup).hasCredentials,
		set: func(s *setup, answer string) error {
			if s.Username = answer; answer == "" {
				return errors.New("the username is missing")
			}
			return nil
		},
	},
	{
		flag: "bmc-password-file", help: "file with the BMC password (default: the environment variable BMC_PASSWORD)",
		ask:   "What is the BMC password? (hidden, and saved to a file that only you can read; leave it empty to use the variable BMC_PASSWORD)",
		known: (*setup).hasCredentials,
		set: func(s *setup, answer string) error {
			s.PasswordFile = answer
			return nil
		},
		setSecret: func(s *setup, secret string) error {
			if s.password = secret; secret != "" {
				s.PasswordFile = filepath.Join(filepath.Dir(s.file), passwordFile)
			}
			return nil
		},
	},
	{
		flag: "fetch-ipxe", help: "download the iPXE binaries, as provision assets ipxe does: yes or no",
		ask: "The servers load the iPXE bootloader from this host. Download it now? (yes or no)",
		propose: func(s *setup) string {
			if s.attended || os.Getenv("PROVISION_IPXE_FROM") != "" {
				return "yes"
			}
			return "no" // a script downloads nothing that it has not asked for
		},
		set: func(s *setup, answer string) error { return setYes(&s.fetchesIPXE, answer) },
	},
}

func usesProxy(s *setup) bool { return s.Proxy }

func setYes(value *bool, answer string) error {
	if *value = strings.EqualFold(answer, "yes"); !*value && !strings.EqualFold(answer, "no") {
		return fmt.Errorf("%q is neither yes nor no", answer)
	}
	return nil
}
