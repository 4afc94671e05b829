package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

var questions = []question[setup]{
	{
		flag: "interface", help: "port of this host in the servers' provisioning network",
		ask: "Which port of this host is in the network from which the servers boot?", propose: likelyPort, set: setPort,
	},
	{
		flag: "other-dhcp", help: "another DHCP server gives the addresses there: yes or no",
		ask: "Does another DHCP server give the addresses in that network? (yes or no)", propose: func(*setup) string { return "no" },
		set: func(s *setup, answer string) error { return setYes(&s.Proxy, answer) },
	},
	{
		flag: "range", help: "addresses that this host gives to servers: FIRST-LAST",
		ask: "Which addresses may this host give to the servers? (FIRST-LAST)", propose: likelyRange, set: setRange, known: usesProxy,
	},
	{
		flag: "gateway", help: "gateway of that network; none for a network without one",
		ask: "What is the gateway of that network? (none for a network without one)", propose: likelyGateway, set: setGateway,
	},
	{
		flag: "dns", help: "one or two DNS servers that the servers reach, with a comma; none for those of Talos",
		ask: "Which DNS servers do the servers use? (one or two, with a comma; none for the public ones that Talos knows)", propose: likelyDNS, set: setDNS,
	},
	{
		flag: "cluster", help: "name of the first cluster",
		ask:     "What is the first cluster called?",
		propose: func(*setup) string { return "k8s-prod" },
		set: func(s *setup, answer string) error {
			if !clusterName.MatchString(answer) {
				return fmt.Errorf("%q cannot be a folder of the inventory: give a name without spaces and slashes", answer)
			}
			s.cluster = answer
			return nil
		},
	},
	{
		flag: "bmc", help: "network or addresses of the servers' BMCs, such as 10.99.0.0/28",
		ask: "Where are the servers' BMCs? (a network such as 10.99.0.0/28, or addresses with commas; leave it empty to name them later)",
		set: func(s *setup, answer string) error {
			if !isPlain(answer, ":,[]") {
				return fmt.Errorf("%q is neither a network nor a list of addresses with commas", answer)
			}
			s.bmcs = answer
			return nil
		},
	},
	{
		flag: "bmc-username", help: "account that this program uses on the BMCs",
		ask: "Which account does this program use on the BMCs?", propose: func(*setup) string { return "provisioner" },
		set: func(s *setup, answer string) error {
			if s.Username = answer; answer == "" {
				return errors.New("the name of the account is missing")
			}
			return nil
		},
	},
	{
		flag: "bmc-password-file", help: "file with the password of that account (default: the variable BMC_PASSWORD has the password)",
		ask: "What is its password? (it is not shown; it is written into a file that only you can read; leave it empty to use the variable BMC_PASSWORD)",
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
		ask: "The servers load the boot program iPXE from this host. Shall it be downloaded? (yes or no)",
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
