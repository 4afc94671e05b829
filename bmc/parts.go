package bmc

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/stmcginnis/gofish/schemas"

	"github.com/talos-provision/provision/bmc/bmcreport"
)

// Parts is what a BMC shows of the parts of its machine. Many show no memory, disks or cards while
// the machine is off, so an empty list proves nothing.
type Parts struct {
	Model      string     `json:"model,omitempty"`
	Health     string     `json:"health,omitempty"` // OK, Warning or Critical
	Processor  string     `json:"processor,omitempty"`
	Processors uint       `json:"processors,omitempty"`
	MemoryGiB  float64    `json:"memoryGiB,omitempty"`
	Firmware   []Firmware `json:"firmware,omitempty"`
	Disks      []Drive    `json:"disks,omitempty"`
	Cards      []Port     `json:"cards,omitempty"`
	// Faults are the parts that are not OK, the gravest first.
	Faults []bmcreport.Fault `json:"faults,omitempty"`
	// Partial means that the reading reached its limit of time or of requests.
	Partial bool `json:"partial,omitempty"`
}

// Firmware is the firmware of one part.
type Firmware struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

// Drive is a disk of the machine.
type Drive struct {
	Name   string `json:"name"`
	Place  string `json:"place,omitempty"` // its bay
	Size   uint64 `json:"size,omitempty"`  // bytes
	Type   string `json:"type,omitempty"`  // such as "NVMe SSD"
	Model  string `json:"model,omitempty"`
	Serial string `json:"serial,omitempty"`
	Health string `json:"health,omitempty"`
}

// Port is a network port of the machine.
type Port struct {
	Name  string `json:"name"`
	MAC   string `json:"mac,omitempty"`
	Link  string `json:"link,omitempty"`  // such as LinkUp; many BMCs show LinkDown for a port that works
	Speed int    `json:"speed,omitempty"` // Mbit/s
}

const (
	// hardwareTime and maxParts limit a reading. All of a DGX's firmware takes minutes (infra-controller#1584).
	hardwareTime = time.Minute
	maxParts     = 150
	// maxValue limits a name or a version, in bytes.
	maxValue = 100
)

// Hardware reads the parts of the machine, the most useful first. After a minute, or shortly before the
// deadline of ctx, it returns what it has. It changes nothing.
func (c *Client) Hardware(ctx context.Context) (Parts, error) {
	ctx, cancel := limitReading(ctx, hardwareTime)
	defer cancel()
	m, sys, err := c.system(ctx)
	if err != nil {
		return Parts{}, c.explain("read the hardware", err)
	}
	e := &examination{c: c, vendor: m.vendor, sys: sys}
	r := hardwareReader{c: c, stop: cancel}
	r.system(ctx, sys)
	r.readActiveFaults(ctx, e)
	r.cards(ctx, sys)
	r.readDrives(ctx, sys)
	r.readOtherParts(ctx, e)
	r.concludeFaults(e)
	r.firmware(ctx)
	r.Partial = ctx.Err() != nil
	return r.Parts, nil
}

type hardwareReader struct {
	Parts
	c     *Client
	asked int
	stop  func() // ends all further requests
	// onlyFaults skips the drives of a controller that is OK.
	onlyFaults bool
}

// count notes that a part was asked for.
func (r *hardwareReader) count() {
	if r.asked++; r.asked >= maxParts {
		r.stop()
	}
}

// read returns a document, or nil.
func (r *hardwareReader) read(ctx context.Context, path link) (raw json.RawMessage) {
	if path != "" {
		r.c.glance(ctx, string(path), &raw)
		r.count()
	}
	return raw
}

// each calls visit with the members of a collection that can be read.
func (r *hardwareReader) each(ctx context.Context, collection link, property string, visit func(path string, raw json.RawMessage)) {
	for path, raw := range r.c.documents(ctx, string(collection), maxMembers, property) {
		if r.count(); raw != nil {
			visit(path, raw)
		}
	}
}

func (r *hardwareReader) system(ctx context.Context, sys *systemDocument) {
	s := schema[schemas.ComputerSystem](sys.raw)
	r.Model, r.Health = r.c.plain(told(s.Manufacturer)+" "+told(s.Model)), healthOf(s.Status)
	r.Processor, r.Processors = r.c.plain(s.ProcessorSummary.Model), orZero(s.ProcessorSummary.Count)
	r.MemoryGiB = orZero(s.MemorySummary.TotalSystemMemoryGiB)
	r.addFirmware("BIOS", s.BiosVersion)
	if managers := sys.Links.value.Managers; len(managers) > 0 {
		r.addFirmware("BMC", schema[schemas.Manager](r.read(ctx, managers[0])).FirmwareVersion)
	}
}

func (r *hardwareReader) cards(ctx context.Context, sys *systemDocument) {
	r.each(ctx, sys.Interfaces, "MACAddress", func(path string, raw json.RawMessage) {
		if nic := schema[schemas.EthernetInterface](raw); !schema[interfaceDocument](raw).leadsToBMC(path) {
			r.Cards = append(r.Cards, Port{
				Name: r.c.plain(lastElement(path)), MAC: strings.ToLower(r.c.plain(cmp.Or(nic.PermanentMACAddress, nic.MACAddress))),
				Link: r.c.plain(string(nic.LinkStatus)), Speed: max(orZero(nic.SpeedMbps), 0),
			})
		}
	})
}

func (r *hardwareReader) firmware(ctx context.Context) {
	inventory := localPath(lookup(r.read(ctx, r.c.root.UpdateService), "FirmwareInventory", "@odata.id"))
	r.each(ctx, link(inventory), "Version", func(path string, raw json.RawMessage) {
		// An iDRAC also lists the versions to which it could change.
		if id := lastElement(path); !strings.HasPrefix(id, "Previous") && !strings.HasPrefix(id, "Available") {
			f := schema[schemas.SoftwareInventory](raw)
			r.addFirmware(cmp.Or(f.Name, id), f.Version)
		}
	})
}

func (r *hardwareReader) addFirmware(name, version string) {
	if f := (Firmware{r.c.plain(name), r.c.plain(version)}); f.Version != "" && !slices.Contains(r.Firmware, f) {
		r.Firmware = append(r.Firmware, f)
	}
}

// plain makes a short text of the BMC fit for a terminal.
func (c *Client) plain(s string) string { return c.printable(s, maxValue) }

func orZero[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}
