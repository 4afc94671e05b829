package inventory

import "slices"

// addressClashes lists which uses of one address exclude each other. Only what never works is an error: two networks that
// are not connected may have the same addresses, and a node may forward the Kubernetes API. Two nodes with the same ip
// are a row of unique.
var addressClashes = []struct {
	own     []AddressKind
	other   AddressKind
	clashes func(n Node, own, other AddressUse) bool
	rule    Rule
	hint    string
}{
	{[]AddressKind{AddressVIP}, AddressVIP, ofOtherCluster, RuleVIPTaken, "give each cluster its own"},
	{[]AddressKind{AddressIP}, AddressVIP, always, RuleVIPTaken, "give the node or vip another address"},
	{[]AddressKind{AddressConfig}, AddressVIP, always, RuleAddressTaken, otherAddressHint},
	{[]AddressKind{AddressConfig}, AddressIP, ofOtherNode, RuleAddressTaken, otherAddressHint},
	{[]AddressKind{AddressIP}, AddressConfig, ofOtherNode, RuleAddressTaken, otherAddressHint},
	{[]AddressKind{AddressConfig}, AddressConfig, ofSibling, RuleAddressTaken, otherAddressHint},
	{[]AddressKind{AddressIP, AddressConfig}, AddressConfigVIP, always, RuleAddressTaken, otherAddressHint},
	{[]AddressKind{AddressIP, AddressConfig}, AddressBMC, ofOtherNode, RuleAddressTaken, otherAddressHint},
	{[]AddressKind{AddressIP, AddressConfig}, AddressEndpoint, servesNoAPI, RuleAddressTaken, "give the node another address, unless it forwards the API"},
	{[]AddressKind{AddressIP, AddressConfig}, AddressInstalled, ofOtherNode, RuleAddressTaken, "give the node another address, unless that machine is wiped or gone for good"},
}

const otherAddressHint = "give one of them another address"

func always(Node, AddressUse, AddressUse) bool { return true }

func ofOtherCluster(_ Node, own, other AddressUse) bool { return own.Cluster != other.Cluster }

func ofOtherNode(n Node, own, other AddressUse) bool {
	return ofOtherCluster(n, own, other) || own.Node != other.Node
}

// ofSibling leaves out other clusters, whose storage networks often have the same addresses.
func ofSibling(_ Node, own, other AddressUse) bool {
	return own.Cluster == other.Cluster && own.Node != other.Node
}

// servesNoAPI allows the endpoint to be the address of a node that may be one of its control planes.
func servesNoAPI(n Node, own, other AddressUse) bool {
	return ofOtherCluster(n, own, other) || n.MachineType() == "worker"
}

// Conflicts reports each address of some nodes that the set has for something else too.
func (s AddressSet) Conflicts(nodes ...Node) Findings {
	var findings Findings
	for _, n := range nodes {
		for _, own := range slices.Concat(n.addressUses(), s.ofNode[n.ID()]) {
			findings = append(findings, s.firstClash(n, own)...)
		}
	}
	return once(findings)
}

func (s AddressSet) firstClash(n Node, own AddressUse) Findings {
	for _, row := range addressClashes {
		if !slices.Contains(row.own, own.Kind) {
			continue
		}
		for _, other := range s.uses[own.Address][row.other] {
			if other == own { // the later of two is reported
				break
			}
			if row.clashes(n, own, other) {
				return s.reportClash(n, own, other, row.rule, row.hint)
			}
		}
	}
	return nil
}

func (s AddressSet) reportClash(n Node, own, other AddressUse, rule Rule, hint string) Findings {
	field := "ip"
	switch {
	case own.Kind == AddressVIP:
		field = "vip"
	case own.Kind == AddressConfig && len(n.ConfigPatches) > 0:
		field = "configPatches"
	case own.Kind == AddressConfig:
		field = "machineConfig"
	}
	owner := other.String()
	if origin, known := s.origins[other]; known {
		owner += " (" + origin.String() + ")"
	}
	address := "the address " + own.Address.String()
	if own.Kind == AddressConfig && other.Kind != AddressIP && other.Kind != AddressVIP { // it may be from an encrypted patch (I9)
		address = "an address"
	}
	return n.report(rule, field, hint, "%s of %s is also that of %s", address, own, owner)
}
