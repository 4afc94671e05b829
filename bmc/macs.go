package bmc

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/identity"
)

// Limits for reading network adapters, far above real values.
const (
	maxAdapters  = 16
	maxFunctions = 16
)

type interfaceDocument struct {
	Name        text `json:"Name"`
	Description text `json:"Description"`
	MAC         text `json:"MACAddress"`
	Permanent   text `json:"PermanentMACAddress"`
	Links       object[struct {
		Host link `json:"HostInterface"`
	}] `json:"Links"`
}

// adapterDocument is a NetworkAdapter (DSP2046), or HPE's BaseNetworkAdapter, which contains the
// addresses itself.
type adapterDocument struct {
	Functions link `json:"NetworkDeviceFunctions"`
	Ports     link `json:"Ports"`
	OldPorts  link `json:"NetworkPorts"` // before NetworkAdapter 1.5
	Physical  list[struct {
		MAC text `json:"MacAddress"`
	}] `json:"PhysicalPorts"`
}

// portDocument is a NetworkDeviceFunction, a Port or a NetworkPort.
type portDocument struct {
	Ethernet object[struct {
		MAC        text       `json:"MACAddress"`
		Permanent  text       `json:"PermanentMACAddress"`
		Associated list[text] `json:"AssociatedMACAddresses"`
	}] `json:"Ethernet"`
	Associated list[text] `json:"AssociatedNetworkAddresses"`
}

// readMACs collects the addresses of the host from the system's EthernetInterfaces. On many BMCs,
// these are empty until an operating system has run, or show only the link between host and BMC.
// Then it reads the network adapters. Addresses only confirm a machine, so errors are ignored.
func (c *Client) readMACs(ctx context.Context, v vendor, sys *systemDocument, chassis []*chassisDocument, id *Identity) {
	for p, raw := range c.documents(ctx, string(sys.Interfaces), maxInterfaces, "MACAddress") {
		var nic interfaceDocument
		if json.Unmarshal(raw, &nic) == nil && !nic.leadsToBMC(p) {
			id.addMAC(string(nic.Permanent), p+"#/PermanentMACAddress")
			id.addMAC(string(nic.MAC), p+"#/MACAddress")
		}
	}
	if len(id.Facts.MACs) > 0 {
		return
	}
	for _, collection := range adapterCollections(v, sys, chassis) {
		for _, p := range c.list(ctx, collection, maxAdapters) {
			c.readAdapter(ctx, p, id)
		}
	}
}

// adapterCollections returns the collections that may list network adapters.
func adapterCollections(v vendor, sys *systemDocument, chassis []*chassisDocument) []string {
	var out []string
	for _, d := range chassis {
		if d.Adapters != "" && !slices.Contains(out, string(d.Adapters)) {
			out = append(out, string(d.Adapters))
		}
	}
	if l, _ := find(v.adapters, sys, chassis); localPath(l) != "" {
		out = append(out, localPath(l))
	}
	return out
}

// readAdapter reads the addresses of an adapter and of its functions. If there are none, it reads
// its ports.
func (c *Client) readAdapter(ctx context.Context, path string, id *Identity) {
	var adapter adapterDocument
	if !c.glance(ctx, path, &adapter) {
		return
	}
	for _, port := range adapter.Physical {
		id.addMAC(string(port.MAC), path+"#/PhysicalPorts")
	}
	for _, collection := range []link{adapter.Functions, adapter.Ports, adapter.OldPorts} {
		before := len(id.Facts.MACs)
		for _, p := range c.list(ctx, string(collection), maxFunctions) {
			var port portDocument
			if !c.glance(ctx, p, &port) {
				continue
			}
			e := port.Ethernet.value
			id.addMAC(string(e.Permanent), p+"#/Ethernet/PermanentMACAddress")
			id.addMAC(string(e.MAC), p+"#/Ethernet/MACAddress")
			for _, mac := range e.Associated {
				id.addMAC(string(mac), p+"#/Ethernet/AssociatedMACAddresses")
			}
			for _, mac := range port.Associated {
				id.addMAC(string(mac), p+"#/AssociatedNetworkAddresses")
			}
		}
		if len(id.Facts.MACs) > before {
			return
		}
	}
}

// addMAC adds an address with its first source.
func (id *Identity) addMAC(address, where string) {
	mac := identity.NormalizeMAC(address)
	if mac == "" || slices.Contains(id.Facts.MACs, mac) {
		return
	}
	id.Facts.MACs = append(id.Facts.MACs, mac)
	id.Sources["mac "+mac] = where
}

// list returns at most so many members of a collection, or none if it is missing.
func (c *Client) list(ctx context.Context, collection string, most int) []string {
	if collection == "" || ctx.Err() != nil {
		return nil
	}
	members, err := c.members(ctx, collection)
	if err != nil {
		c.log.DebugContext(ctx, "skipping a collection", "path", collection, "reason", err)
	}
	return members[:min(len(members), most)]
}

// glance reads a resource that may be missing.
func (c *Client) glance(ctx context.Context, path string, into any) bool {
	if ctx.Err() != nil {
		return false
	}
	_, err := c.fetch(ctx, request{method: http.MethodGet, path: path}, 2, into)
	if err != nil {
		c.log.DebugContext(ctx, "skipping a resource", "path", path, "reason", err)
	}
	return err == nil
}

// leadsToBMC reports whether the interface is the link between host and BMC. It does not lead to
// the network, and some vendors use the same address on every machine. The schema shows it with
// Links.HostInterface. With older firmware, only its name shows it.
func (n *interfaceDocument) leadsToBMC(path string) bool {
	if n.Links.value.Host != "" {
		return true
	}
	for _, s := range []string{lastElement(path), string(n.Name), string(n.Description)} {
		if l := strings.ToLower(s); strings.Contains(l, "usb") || strings.Contains(l, "host interface") || strings.Contains(l, "tomanager") {
			return true
		}
	}
	return false
}
