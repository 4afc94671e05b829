package install

import (
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// ObserveScript stores who asked for a boot script. `provision status --unknown` shows machines
// that belong to no node, so that a person can add them to the inventory. For a node, it stores the
// script and what the firmware reported about the machine.
func (c *Controller) ObserveScript(r httpboot.Request, a httpboot.Answer) {
	switch {
	case c.env.opts.Store == nil:
	case a.Node == "":
		c.director.noteUnknown(r, a)
	case a.Kind != httpboot.Wait: // after Wait the machine only asks again
		c.director.noteBoot(r, a, time.Now())
	}
}

func (d *director) noteUnknown(r httpboot.Request, a httpboot.Answer) {
	err := d.env.opts.Store.RecordUnknown(store.Unknown{
		Seen: time.Now().UTC(), Source: r.Source.String(), Facts: r.Facts,
		Arch: r.Arch, Platform: r.Platform, Manufacturer: r.Manufacturer, Product: r.Product, Asset: r.Asset, NICs: r.NICs,
		Reason: a.Reason,
	})
	if err != nil {
		d.env.opts.Log.Warn("an unknown machine could not be stored", "source", r.Source, "error", err)
	}
}

// bootInterval is how soon the same script for the same node is stored again. A machine in a boot
// loop must not wear out the disk.
const bootInterval = time.Minute

// notedBoot is the last stored boot of a node.
type notedBoot struct {
	script string
	at     time.Time
}

// noteBoot stores the boot of a node, unless the same script was stored a moment ago.
func (d *director) noteBoot(r httpboot.Request, a httpboot.Answer, now time.Time) {
	d.mu.Lock()
	last := d.boots[a.Node]
	fresh := last.script != a.Script || now.Sub(last.at) >= bootInterval
	if fresh {
		d.boots[a.Node] = notedBoot{a.Script, now}
	}
	d.mu.Unlock()
	if !fresh {
		return
	}
	cluster, name, _ := strings.Cut(a.Node, "/")
	err := d.env.opts.Store.RecordBoot(store.Boot{
		Cluster: cluster, Node: name, Time: now.UTC(), Source: r.Source.String(), Facts: r.Facts,
		Arch: r.Arch, Platform: r.Platform, Manufacturer: r.Manufacturer, Product: r.Product, NICs: r.NICs,
		Kind: a.Kind.String(), Reason: a.Reason, Script: a.Script,
	})
	if err != nil {
		d.env.opts.Log.Warn("the boot of a node could not be stored", "node", a.Node, "error", err)
	}
}
