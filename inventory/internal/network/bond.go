package network

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
)

// Bond joins several cards into one link.
type Bond struct {
	Name    string
	Members []Card
	Mode    string
	// Options are the other options of Linux' bonding driver, each as name=value.
	Options []string

	fromArg bool // the command line has its bond= already
}

// NewBond returns a bond that watches the carrier of its members. Without miimon, Linux would go on
// sending through a card that has lost its cable.
func NewBond(name string, members []string, mode string) *Bond {
	return &Bond{Name: name, Members: cards(members), Mode: cmp.Or(mode, "802.3ad"), Options: []string{"miimon=100"}}
}

// ParseBond reads the value of bond=NAME:MEMBERS:OPTIONS:MTU, with the defaults that Talos has.
func ParseBond(value string) (bond *Bond, mtu uint32, err error) {
	var fields [4]string
	copy(fields[:], strings.Split(value, ":"))
	if fields[0] == "" {
		return nil, 0, errors.New("bond= has no name")
	}
	bond = &Bond{Name: fields[0], Members: cards(strings.Split(cmp.Or(fields[1], "eth0,eth1"), ",")), Mode: "balance-rr", fromArg: true}
	for option := range strings.FieldsFuncSeq(fields[2], func(r rune) bool { return r == ',' }) {
		switch name, setting, _ := strings.Cut(option, "="); {
		case setting == "":
			return nil, 0, fmt.Errorf("the option %q of bond= has no value", name)
		case name == "mode":
			bond.Mode = setting
		default:
			bond.Options = append(bond.Options, option)
		}
	}
	if _, err := nethelpers.BondModeByName(bond.Mode); err != nil {
		return nil, 0, fmt.Errorf("bond= has the mode %q, which Talos does not support", bond.Mode)
	}
	size, err := strconv.ParseUint(cmp.Or(fields[3], "0"), 10, 16)
	if err != nil {
		return nil, 0, fmt.Errorf("bond= has the invalid MTU %q", fields[3])
	}
	return bond, uint32(size), nil
}

func cards(texts []string) []Card {
	all := make([]Card, 0, len(texts))
	for _, text := range texts {
		all = append(all, Card(text))
	}
	return all
}

func (n Network) bondArg() string {
	options := append([]string{"mode=" + n.Bond.Mode}, n.Bond.Options...)
	arg := "bond=" + n.Bond.Name + ":" + strings.Join(n.Cards(), ",") + ":" + strings.Join(options, ",")
	if n.MTU != 0 {
		arg += fmt.Sprintf(":%d", n.MTU)
	}
	return arg
}
