package bmc

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/stmcginnis/gofish/schemas"

	"github.com/talos-provision/provision/bmc/bmcreport"
)

// readDrives takes the first of three places that lists any, because a BMC may show the same drives in all of them.
func (r *hardwareReader) readDrives(ctx context.Context, sys *systemDocument) {
	for _, read := range []func(context.Context, *systemDocument){r.readStorage, r.readSimpleStorage, r.readSmartStorage} {
		read(ctx, sys)

		if len(r.Disks) > 0 {
			return
		}
	}
}

func (r *hardwareReader) readStorage(ctx context.Context, sys *systemDocument) {
	type storage struct{ Drives list[link] } // gofish keeps these links to itself

	r.each(ctx, sys.Storage, "Id", func(_ string, raw json.RawMessage) {
		if r.onlyFaults && readHealth(raw) == bmcreport.OK {
			return
		}

		known := len(r.Faults)
		for _, path := range schema[storage](raw).Drives {
			r.addDrive(lastElement(string(path)), r.read(ctx, path))
		}

		if len(r.Faults) == known {
			r.notePart("storage controller", raw)
		}
	})
}

func (r *hardwareReader) readSimpleStorage(ctx context.Context, sys *systemDocument) {
	r.each(ctx, link(linkAt(sys.raw, "SimpleStorage")), "Id", func(_ string, raw json.RawMessage) {
		for i, device := range *schema[list[json.RawMessage]](descend(raw, "Devices")) {
			r.addDrive(strconv.Itoa(i), device)
		}
	})
}

// readSmartStorage is for an iLO 5 with older firmware, whose Storage lacks the drives of a Smart Array.
func (r *hardwareReader) readSmartStorage(ctx context.Context, sys *systemDocument) {
	smart := r.read(ctx, link(linkAt(sys.raw, "Oem", "Hpe", "Links", "SmartStorage")))

	r.each(ctx, link(linkAt(smart, "Links", "ArrayControllers")), "Id", func(_ string, controller json.RawMessage) {
		r.each(ctx, link(linkAt(controller, "Links", "PhysicalDrives")), "Id", func(path string, raw json.RawMessage) {
			r.addDrive(lastElement(path), raw)
		})
	})
}

// addDrive leaves out an empty bay. A dead drive has no size or serial either, but it has a fault.
func (r *hardwareReader) addDrive(id string, raw json.RawMessage) {
	d := schema[schemas.Drive](raw)
	mebibytes, _ := strconv.ParseUint(lookup(raw, "CapacityMiB"), 10, 32)
	size := cmp.Or(uint64(max(orZero(d.CapacityBytes), 0)), mebibytes<<20)
	health := readHealth(raw)

	isAbsent := strings.EqualFold(lookup(raw, "Status", "State"), string(schemas.AbsentState))
	showsNothing := size == 0 && told(d.SerialNumber) == "" && !isFaulty(health)
	if isAbsent || showsNothing {
		return
	}

	r.notePart("drive", raw)
	r.Disks = append(r.Disks, Drive{
		Name: r.c.plain(cmp.Or(d.Name, id)), Place: r.c.plain(findLabel(raw)), Size: size,
		Type:  r.c.plain(cmp.Or(string(d.Protocol), lookup(raw, "InterfaceType")) + " " + string(d.MediaType)),
		Model: r.c.plain(d.Model), Serial: r.c.plain(d.SerialNumber), Health: health,
	})
}
