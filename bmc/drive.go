package bmc

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
)

// driveDocument is a VirtualMedia resource (DSP2046, VirtualMedia).
type driveDocument struct {
	path   string
	etag   string
	vendor vendor

	ID        text       `json:"Id"`
	Name      text       `json:"Name"`
	ETag      text       `json:"@odata.etag"`
	Types     list[text] `json:"MediaTypes"`
	Image     text       `json:"Image"`
	ImageName text       `json:"ImageName"`
	Inserted  text       `json:"Inserted"`
	Via       text       `json:"ConnectedVia"`
	Actions   object[struct {
		Insert object[driveAction] `json:"#VirtualMedia.InsertMedia"`
		Eject  object[driveAction] `json:"#VirtualMedia.EjectMedia"`
	}] `json:"Actions"`
	Oem json.RawMessage `json:"Oem"`
}

type driveAction struct {
	Target link `json:"target"`
}

// cdName matches the names of CD drives that have no MediaTypes.
var cdName = regexp.MustCompile(`(?i)cd|dvd|^ext\d|optical`)

func (d *driveDocument) isCD() bool {
	if len(d.Types) > 0 {
		return contains(d.Types, "CD") || contains(d.Types, "DVD")
	}
	return cdName.MatchString(string(d.ID)) || cdName.MatchString(string(d.Name))
}

// inserted trusts ConnectedVia more than Inserted, because Supermicro continues to show the image
// of an empty drive (community.general#7470).
func (d *driveDocument) inserted() bool {
	switch {
	case strings.EqualFold(string(d.Via), "NotConnected"):
		return false
	case d.Inserted != "":
		return strings.EqualFold(string(d.Inserted), "true")
	}
	return d.Image != ""
}

// disconnected reports whether the drive claims a medium that is not connected. It may really have
// one, as with HPE's iLO emulator.
func (d *driveDocument) disconnected() bool {
	return !d.inserted() && strings.EqualFold(string(d.Inserted), "true")
}

// holds reports whether the machine sees this image. Some BMCs show only its file name, or escape
// the URI differently.
func (d *driveDocument) holds(uri string) bool {
	if !d.inserted() {
		return false
	}
	file := fileOf(uri)
	switch {
	case string(d.Image) == uri:
		return true
	case strings.Contains(string(d.Image), "://"):
		return unescaped(string(d.Image)) == unescaped(uri)
	case d.Image != "":
		return file != "" && path.Base(string(d.Image)) == file
	}
	return file != "" && string(d.ImageName) == file
}

func fileOf(uri string) string {
	u, err := url.Parse(uri)
	if err != nil {
		return ""
	}
	if base := path.Base(u.Path); base != "/" && base != "." {
		return base
	}
	return ""
}

func unescaped(uri string) string {
	if s, err := url.PathUnescape(uri); err == nil {
		return s
	}
	return uri
}

// driveWrite is one request that changes a drive.
type driveWrite struct {
	method, path string
	payload      map[string]any
}

// ownWays returns the vendor's own requests. uri "" means to eject.
func (d *driveDocument) ownWays(uri string) []driveWrite {
	if d.vendor.driveWays == nil {
		return nil
	}
	return d.vendor.driveWays(d, uri)
}

// target returns the URI of an action. Some BMCs show the action without its URI (kubevirtbmc#172).
func (d *driveDocument) target(a object[driveAction], name string) string {
	if target := below(d.path, string(a.value.Target)); target != "" {
		return target
	}
	return strings.TrimRight(d.path, "/") + "/Actions/VirtualMedia." + name
}

// insertions returns the requests that insert an image, best first. Optional parameters are only
// sent after a request without them was refused, because some Supermicro firmware does not accept
// them (sushy). Drives without an action are changed with a PATCH (Lenovo XCC).
func (d *driveDocument) insertions(uri string) []driveWrite {
	var out []driveWrite
	protocol, _, _ := strings.Cut(strings.ToUpper(uri), ":")
	if a := d.Actions.value.Insert; a.set {
		to := d.target(a, "InsertMedia")
		for _, payload := range []map[string]any{
			{"Image": uri},
			{"Image": uri, "Inserted": true, "WriteProtected": true},
			{"Image": uri, "TransferProtocolType": protocol},
			{"Image": uri, "Inserted": true, "WriteProtected": true, "TransferMethod": "Stream", "TransferProtocolType": protocol},
		} {
			out = append(out, driveWrite{http.MethodPost, to, payload})
		}
	}
	return append(append(out, d.ownWays(uri)...),
		driveWrite{http.MethodPatch, d.path, map[string]any{"Image": uri, "Inserted": true, "WriteProtected": true}},
		driveWrite{http.MethodPatch, d.path, map[string]any{"Image": uri, "Inserted": true}},
	)
}

// ejections returns the requests that empty a drive.
func (d *driveDocument) ejections() []driveWrite {
	var out []driveWrite
	if a := d.Actions.value.Eject; a.set {
		out = append(out, driveWrite{http.MethodPost, d.target(a, "EjectMedia"), map[string]any{}})
	}
	return append(append(out, d.ownWays("")...),
		driveWrite{http.MethodPatch, d.path, map[string]any{"Image": nil, "Inserted": false}},
		driveWrite{http.MethodPatch, d.path, map[string]any{"Inserted": false}},
		driveWrite{http.MethodPatch, d.path, map[string]any{"Image": nil}},
	)
}

func (c *Client) readDrive(ctx context.Context, path string) (*driveDocument, error) {
	c.mu.Lock()
	d := &driveDocument{path: path}
	if c.chosen != nil {
		d.vendor = c.chosen.vendor
	}
	c.mu.Unlock()
	etag, err := c.get(ctx, path, d)
	if err != nil {
		return nil, fmt.Errorf("read a virtual drive: %w", err)
	}
	if d.etag = etag; etag == "" {
		d.etag = string(d.ETag)
	}
	return d, nil
}

// drives reads the virtual CD drives, best first. Newer BMCs show them at the system, and others at
// its managers.
func (c *Client) drives(ctx context.Context) ([]*driveDocument, error) {
	if c.api == nil {
		return nil, fmt.Errorf("%w: %w", ErrNoMedia, errNoRedfish)
	}
	m, sys, err := c.system(ctx)
	if err != nil {
		return nil, err
	}
	if media := below(m.path, string(sys.Media)); media != "" {
		found, err := c.drivesIn(ctx, m.vendor, media)
		if len(found) > 0 || err != nil {
			return found, err
		}
	}
	managers, unlinked, err := c.managersOf(ctx, sys)
	if err != nil {
		return nil, err
	}
	for _, path := range managers {
		var manager managerDocument
		if _, err := c.get(ctx, path, &manager); err != nil {
			if absent(err) {
				continue
			}
			return nil, fmt.Errorf("read a manager: %w", err)
		}
		media := below(path, string(manager.Media))
		if media == "" || !manager.manages(m.path, unlinked) {
			continue
		}
		found, err := c.drivesIn(ctx, m.vendor, media)
		if len(found) > 0 || err != nil {
			return found, err
		}
	}
	return nil, ErrNoMedia
}

// managersOf are the managers that a system links, else all of the BMC. Of several
// unlinked ones each has to say itself that it manages the system.
func (c *Client) managersOf(ctx context.Context, sys *systemDocument) (paths []string, unlinked bool, err error) {
	for _, l := range sys.Links.value.Managers {
		paths = append(paths, string(l))
	}
	if len(paths) == 0 && c.root.Managers != "" {
		paths, err = c.members(ctx, string(c.root.Managers))
		if err != nil && !absent(err) {
			return nil, false, fmt.Errorf("list the managers: %w", err)
		}
		unlinked = len(paths) > 1
	}
	return paths[:min(len(paths), maxDrives)], unlinked, nil
}

type managerDocument struct {
	Media link `json:"VirtualMedia"`
	Links object[struct {
		Servers list[link] `json:"ManagerForServers"`
	}] `json:"Links"`
}

// manages reports whether a manager belongs to the system. If it names only other systems, the
// medium would appear in another machine. The same could happen if there are several managers and
// none has a link to the system.
func (m *managerDocument) manages(system string, strict bool) bool {
	servers := m.Links.value.Servers
	return len(servers) == 0 && !strict || slices.ContainsFunc(servers, func(l link) bool { return samePath(string(l), system) })
}

// drivesIn reads the CD drives of a collection. Apart from the vendor's preference, it keeps their
// order, because firmware boots from the first one.
func (c *Client) drivesIn(ctx context.Context, v vendor, collection string) ([]*driveDocument, error) {
	members, err := c.members(ctx, collection)
	if err != nil {
		if absent(err) {
			return nil, nil
		}
		return nil, fmt.Errorf("list the virtual drives: %w", err)
	}
	var out []*driveDocument
	for _, m := range members[:min(len(members), maxDrives)] {
		if below(collection, m) == "" {
			continue
		}
		d, err := c.readDrive(ctx, m)
		switch {
		case err == nil && d.isCD():
			out = append(out, d)
		case err != nil && !absent(err):
			return nil, err
		}
	}
	slices.SortStableFunc(out, func(a, b *driveDocument) int { return v.driveRank(a) - v.driveRank(b) })
	return out, nil
}

// driveRank prefers the vendor's drives for images from the network.
func (v vendor) driveRank(d *driveDocument) int {
	if slices.ContainsFunc(v.drives, func(prefix string) bool { return strings.HasPrefix(lastElement(d.path), prefix) }) {
		return 0
	}
	return 1
}
