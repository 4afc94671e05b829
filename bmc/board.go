package bmc

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory/identity"
)

// vendorBoard looks for the board's serial in the vendor's own collection of boards.
func (c *Client) vendorBoard(ctx context.Context, v vendor, chassis []*chassisDocument) (serial, where string) {
	if v.boards.path == "" {
		return "", ""
	}
	for _, d := range chassis {
		collection := strings.TrimRight(d.path, "/") + "/" + v.boards.path
		if l, _ := find(v.boards.links, &systemDocument{}, []*chassisDocument{d}); localPath(l) != "" {
			collection = localPath(l)
		}
		for _, path := range c.boardsIn(ctx, collection, v.boards.members) {
			if serial, where := c.serialAt(ctx, path); serial != "" {
				return serial, where
			}
		}
	}
	return "", ""
}

// boardsIn finds a board by its name. If the collection cannot be listed, it guesses the path.
func (c *Client) boardsIn(ctx context.Context, collection string, names []string) []string {
	members, err := c.members(ctx, collection)
	if err != nil {
		c.log.DebugContext(ctx, "guessing the board", "collection", collection, "reason", err)
		guesses := make([]string, 0, len(names))
		for _, name := range names {
			guesses = append(guesses, strings.TrimRight(collection, "/")+"/"+name)
		}
		return guesses
	}
	return slices.DeleteFunc(members, func(m string) bool {
		return !strings.HasPrefix(strings.ToLower(lastElement(m)), strings.ToLower(names[0]))
	})
}

// boxBoard looks for the board's serial in chassis that represent the board without a link to a
// system.
func (c *Client) boxBoard(ctx context.Context, v vendor, _ []*chassisDocument) (serial, where string) {
	if c.root.Chassis == "" {
		return "", ""
	}
	for _, name := range v.boardBox {
		if serial, where := c.serialAt(ctx, strings.TrimRight(string(c.root.Chassis), "/")+"/"+name); serial != "" {
			return serial, where
		}
	}
	return "", ""
}

// cardBoard returns a search for the board's serial at a card below the system's own chassis. It also
// follows the system's links, because the chassis itself may answer 404.
func (c *Client) cardBoard(sys *systemDocument) func(context.Context, vendor, []*chassisDocument) (string, string) {
	return func(ctx context.Context, v vendor, chassis []*chassisDocument) (serial, where string) {
		if v.boardCard == "" {
			return "", ""
		}
		var cards []string
		add := func(path string) {
			if card := strings.TrimSuffix(strings.TrimRight(path, "/"), "/"+v.boardCard) + "/" + v.boardCard; !slices.Contains(cards, card) {
				cards = append(cards, card)
			}
		}
		for _, d := range chassis {
			add(d.path)
		}
		for _, l := range sys.Links.value.Chassis {
			add(string(l))
		}
		for _, card := range cards[:min(len(cards), maxChassis)] {
			if serial, where := c.serialAt(ctx, card); serial != "" {
				return serial, where
			}
		}
		return "", ""
	}
}

// addFRUBoard reads the board serial in ASRock Rack's FruInfo, which is all that such a board shows
// while it is off. SMBIOS may have another one, so it is left out if the machine is identified without it.
func (c *Client) addFRUBoard(ctx context.Context, sys *systemDocument, id *Identity) {
	path := below(sys.path, string(sys.FRU))
	needed := !id.Facts.HasHardware() || c.cfg.Expected.BoardSerial != ""
	if path == "" || id.Facts.BoardSerial != "" || !needed {
		return
	}
	if serial, where := c.serialAt(ctx, path, "Board"); serial != "" {
		id.Facts.BoardSerial = serial
		id.Sources["boardSerial"] = where
	}
}

// serialAt returns the SerialNumber of a resource, or of an object within it, or "".
func (c *Client) serialAt(ctx context.Context, path string, within ...string) (serial, where string) {
	var raw json.RawMessage
	if _, err := c.fetch(ctx, request{method: http.MethodGet, path: path}, 2, &raw); err != nil {
		c.log.DebugContext(ctx, "skipping a board", "path", path, "reason", err)
		return "", ""
	}
	keys := slices.Concat(within, []string{"SerialNumber"})
	if s := lookup(raw, keys...); !identity.IsPlaceholder(s) {
		return s, path + "#/" + strings.Join(keys, "/")
	}
	return "", ""
}
