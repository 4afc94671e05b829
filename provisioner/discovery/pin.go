package discovery

import "slices"

const insecureKey = "bmc.insecure"

// pinKey saves the key that a BMC has presented. The pin overrides bmc.insecure, which would only mislead a reader of the file, and
// accept any key once the pin is deleted.
func (d *decider) pinKey(p *Proposal) {
	if !d.options.Pin || p.fingerprint == "" {
		return
	}

	p.Fields = slices.DeleteFunc(p.Fields, func(f Field) bool { return f.Name == insecureKey })
	if p.BMC.Fingerprint == "" {
		p.Fields = append(p.Fields, Field{"bmc.fingerprint", []string{p.fingerprint}})
	}

	if p.Node != nil && d.readValue(p.File, "bmc", "insecure") == "true" {
		p.Fields = append(p.Fields, Field{insecureKey, []string{"false"}})
		p.overwrites = true
	}
}
