package dashboard

import (
	"net/http"
	"net/netip"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// unknownPageSize is how many unknown machines a page has.
const unknownPageSize = 25

// unknownRow is a machine that belongs to no node.
type unknownRow struct {
	store.Unknown
	YAML string // of an inventory file for the machine
	Name string
}

// Key returns the id of the machine's element.
func (u unknownRow) Key() string {
	return elementID("u", append([]string{u.Facts.Serial, u.Facts.BoardSerial, u.Facts.UUID}, u.Facts.MACs...)...)
}

type unknownData struct {
	Machines []unknownRow
	Total    int
	Pager    pager
}

func (s *site) unknown(now *snapshot, r *http.Request, _ Viewer) (page, error) {
	d := unknownData{Total: len(now.unknown)}
	var from, to int
	d.Pager, from, to = newPager(d.Total, unknownPageSize, pageNumber(r.URL.Query()), func(number int) string {
		return "/unknown?page=" + strconv.Itoa(number)
	})
	for _, m := range now.unknown[from:to] {
		d.Machines = append(d.Machines, unknownRow{Unknown: m, YAML: bootRequest(m).InventoryYAML(), Name: nameOf(m)})
	}
	return page{title: "Unknown machines", section: "unknown", template: "unknown", data: d, parts: []part{
		rowsOf("unknown-rows", d, "unknown-row", d.Machines), {template: "unknown-counts", data: d, every: announceEvery},
	}}, nil
}

// bootRequest returns what a machine sent when it last asked for a boot script.
func bootRequest(m store.Unknown) httpboot.Request {
	source, _ := netip.ParseAddr(m.Source) // only for a comment, which can do without it
	// These values are in a comment of the file. A line break would end the comment.
	line := func(s string) string { return strings.Join(strings.Fields(sanitize(s, 100)), " ") }
	return httpboot.Request{
		Facts: m.Facts, Arch: m.Arch, Platform: m.Platform, Manufacturer: line(m.Manufacturer), Product: line(m.Product), Asset: line(m.Asset),
		NICs: m.NICs, Source: source,
	}
}

// nameOf returns the best number that a person can find on the machine.
func nameOf(m store.Unknown) string {
	for _, serial := range []string{m.Facts.Serial, m.Facts.BoardSerial} {
		if identity.NormalizeSerial(serial) != "" {
			return sanitize(serial, 80)
		}
	}
	if identity.NormalizeUUID(m.Facts.UUID) != "" {
		return sanitize(m.Facts.UUID, 80)
	}
	if len(m.Facts.MACs) > 0 {
		return sanitize(m.Facts.MACs[0], 80)
	}
	return "a machine without a serial, UUID or MAC"
}
