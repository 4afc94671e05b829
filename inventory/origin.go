package inventory

import (
	"fmt"
	"strings"
)

// Origin is the place from which a value came.
type Origin struct {
	File   string `json:"file"`             // relative to the root of the inventory
	Line   int    `json:"line,omitempty"`   // from 1; 0 means that the value comes from the name or folder of the file
	Column int    `json:"column,omitempty"` // from 1
}

// String returns "file:line", the file alone, or "default" for a value that is in no file.
func (o Origin) String() string {
	switch {
	case o.File == "":
		return "default"
	case o.Line == 0:
		return o.File
	}
	return fmt.Sprintf("%s:%d", o.File, o.Line)
}

// Origin returns where the effective value of a field came from. The fields of bmc and labels have
// a dot: "bmc.address". It is zero for a field that no file sets.
func (n Node) Origin(field string) Origin {
	if ip := n.values.leaf("ip"); field == "netmask" && ip != nil && strings.Contains(ip.value.text, "/") {
		return ip.origin
	}
	if l := n.values.leaf(field); l != nil {
		return l.origin
	}
	if field == "macs" {
		return n.Origin("mac") // it is one of them
	}
	if field == "schematicID" {
		return n.Origin(schematicPath) // it is computed from this
	}
	if field == "name" || field == "cluster" && n.Cluster != "" {
		return Origin{File: n.File}
	}
	return Origin{}
}

// Origins returns the origin of each value from a file. The names are those of the node's JSON
// form.
func (n Node) Origins() map[string]Origin {
	origins := map[string]Origin{"name": n.Origin("name"), "cluster": n.Origin("cluster")}
	if n.values == nil {
		return origins
	}
	for _, l := range n.values.slots {
		switch {
		case l == nil:
		case l.path == "mac":
			origins["macs"] = n.Origin("macs")
		case l.path == schematicPath:
			origins[l.path], origins["schematicID"] = l.origin, n.Origin("schematicID")
		default:
			origins[l.path] = l.origin
		}
	}
	if n.Netmask != "" {
		origins["netmask"] = n.Origin("netmask")
	}
	for key := range n.Data {
		origins[dataPath+"."+key] = n.Origin(dataPath + "." + key)
	}
	for _, keys := range []*labels{n.values.labels, n.values.parameters} {
		if keys == nil {
			continue
		}
		for _, l := range keys.leaves {
			origins[l.path] = l.origin
		}
	}
	return origins
}
