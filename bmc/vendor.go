package bmc

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

// vendor is what is known about one vendor's BMCs, as data. Everything else uses the standard
// properties.
type vendor struct {
	// name is the value of Identity.Vendor.
	name string
	// makers are how Manufacturer, or Vendor in the root, begins, in lower case.
	makers []string
	// oem are keys in Oem objects that identify the firmware.
	oem []string
	// resembles recognises a system if nothing else names a known vendor. It may be nil.
	resembles func(*systemDocument) bool
	// serial, board and chassis are the places of the three serials, best first. For serial and
	// chassis, the standard properties come after them.
	serial, board, chassis []source
	// boards is a collection that contains the serial of the board.
	boards boardCollection
	// boardCard is the name of the board below the system's own chassis.
	boardCard string
	// boardBox are names of chassis that represent the board and have no link to a system.
	boardBox []string
	// enclosureBox are names of chassis that contain the machine, but to which the system has no
	// link.
	enclosureBox []string
	// adapters are links to further collections of network adapters.
	adapters []source
	// progress replaces bootProgress.LastState.
	progress []source
	// readStage returns a word that comes before progress, or "". It may be nil.
	readStage func(context.Context, *examination) string
	// readUpdate finds an update that no task shows, and reports whether it could tell. It may be nil.
	readUpdate func(context.Context, *examination) bool
	// mode says when a boot override must name the boot mode.
	mode modeHabit
	// modeIsBIOS means that the mode of an override is the BIOS setting itself, and outlasts the boot.
	modeIsBIOS bool
	// kept are values, besides Pxe, that the BMC shows for an override that it has kept.
	kept []string
	// bootURI is the BIOS setting that replaces HttpBootUri. It has no attribute if there is none.
	bootURI uriSetting
	// mediaBoot sets or removes a one-time boot from the virtual CD, and returns the resulting
	// override. It is nil if the standard boot override can do this.
	mediaBoot func(ctx context.Context, c *Client, sys *systemDocument, on bool) (BootOverride, error)
	// boardEntry are the keys of the board's serial in Oem of an Assembly entry.
	boardEntry []string
	// driveWays returns the vendor's own requests to insert an image into a virtual drive, or to
	// eject it if uri is "". It is nil if the standard requests work.
	driveWays func(d *driveDocument, uri string) []driveWrite
	// drives are how the names of the virtual drives begin that accept images from the network. It
	// is empty if all of them do.
	drives []string
	// bios names the BIOS settings that a boot from the network depends on.
	bios biosNames
	// unlisted are targets that the BMC accepts although it does not list them.
	unlisted []string
	// eventLogs are the Ids of the log services with the machine's events that come before SEL and EventLog.
	eventLogs []string
	// faultLog is the Id of the log service that lists the active faults, if there is one.
	faultLog string
	rollups  rollupTable
	// bootOrder replaces Boot.BootOrder.
	bootOrder bootOrderSource
	// console is how the command shell, by SSH, leads to the machine's serial line.
	console shellConsole
}

// source is a property of the system or of its chassis.
type source struct {
	in   place
	keys []string
	form *regexp.Regexp // the required form of the value; nil accepts all
}

// rollupTable is where the system document has the health of each subsystem.
type rollupTable struct {
	in []string
	// suffix ends the keys of the subsystems. ignored are those that are no hardware, or are not OK on healthy machines.
	suffix  string
	ignored []string
}

// bootOrderSource is a list of names in a resource to which the system links.
type bootOrderSource struct {
	link     []string
	property string
}

// boardCollection is where a vendor lists the boards of a chassis.
type boardCollection struct {
	links   []source // links to the collection, best first
	path    string   // below the chassis, if there is no link
	members []string // the last part of the mainboard's path, in all known spellings
}

type place int

const (
	inSystem place = iota
	inChassis
)

type modeHabit int

const (
	// modeWhenShown names the mode if the BMC shows one.
	modeWhenShown modeHabit = iota
	// modeWhenDifferent names the mode only to change it.
	modeWhenDifferent
	// modeAlways always names the mode.
	modeAlways
)

func vendors() []vendor {
	return []vendor{supermicro(), dell(), hpe(), lenovo(), xfusion(), huawei(), cisco(), nvidia(), ami(), intel(), openbmc()}
}

// detect finds the vendor. The vendor of the machine comes before that of the firmware, because
// vendors that use AMI's firmware put their serials in places of their own.
func detect(root *rootDocument, system *systemDocument, chassis []*chassisDocument) vendor {
	oem := keysOf(system.Oem)
	for _, c := range chassis {
		oem = append(oem, keysOf(c.Oem)...)
	}
	all := vendors()
	for _, found := range []func(vendor) bool{
		func(v vendor) bool { return v.makes(string(system.Manufacturer)) },
		func(v vendor) bool {
			return slices.ContainsFunc(v.oem, func(k string) bool { return slices.Contains(oem, k) })
		},
		func(v vendor) bool { return v.makes(string(root.Vendor)) },
		func(v vendor) bool { return v.resembles != nil && v.resembles(system) },
	} {
		if i := slices.IndexFunc(all, found); i >= 0 {
			return all[i]
		}
	}
	if system.Boot.value.isBootOrder() {
		// sushy-tools replaces a guest's loader and NVRAM for any mode that is named, even its own.
		return vendor{name: string(system.Manufacturer), mode: modeWhenDifferent, modeIsBIOS: true}
	}
	return vendor{name: string(system.Manufacturer)}
}

func (v vendor) makes(name string) bool {
	name = strings.ToLower(name)
	return slices.ContainsFunc(v.makers, func(m string) bool { return strings.HasPrefix(name, m) })
}
