package bmc

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/stmcginnis/gofish/schemas"

	"github.com/talos-provision/provision/bmc/bmcreport"
)

// readFaults costs no request while the system is OK. Healthy machines often have a warning further down, such as an uncabled port.
func (e *examination) readFaults(ctx context.Context) bool {
	health := e.readSystemHealth()
	if !isFaulty(health) {
		return health != ""
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	r := hardwareReader{c: e.c, stop: cancel, onlyFaults: true}
	if !r.readActiveFaults(ctx, e) {
		r.readDrives(ctx, e.sys)
		r.readOtherParts(ctx, e)
	}

	r.concludeFaults(e)
	e.Faults = r.Faults

	return true
}

// readHealth returns the health of a resource and its parts, or "".
func readHealth(raw json.RawMessage) string {
	return healthOf(*schema[schemas.Status](descend(raw, "Status")))
}

func isFaulty(health string) bool { return health == bmcreport.Warning || health == bmcreport.Critical }

// normalizeHealth also knows the words of Dell's rollups.
func normalizeHealth(value string) string {
	switch strings.ToLower(value) {
	case "critical", "error":
		return bmcreport.Critical
	case "warning", "degraded":
		return bmcreport.Warning
	}

	return bmcreport.OK
}

func (r *hardwareReader) addFault(severity, part, detail string) {
	f := bmcreport.Fault{Severity: severity, Part: r.c.plain(part), Text: r.c.printable(detail, maxEvent)}
	if isFaulty(severity) && !slices.Contains(r.Faults, f) {
		r.Faults = append(r.Faults, f)
	}
}

// notePart adds the fault of a part. An empty slot has none, although an iLO gives it a warning.
func (r *hardwareReader) notePart(kind string, raw json.RawMessage) {
	state := lookup(raw, "Status", "State")
	if strings.EqualFold(state, string(schemas.AbsentState)) {
		return
	}

	var detail string

	switch {
	case lookup(raw, "FailurePredicted") == "true":
		detail = "it predicts its failure"
	case !strings.EqualFold(state, string(schemas.EnabledState)):
		detail = state
	}

	place := findPlace(raw)
	if !strings.Contains(strings.ToLower(place), strings.ToLower(kind)) {
		place = kind + " " + place
	}

	r.addFault(readHealth(raw), place, detail)
}

// findPlace returns the label by which a technician finds a part, or else its name.
func findPlace(raw json.RawMessage) string {
	return cmp.Or(findLabel(raw), lookup(raw, "Name"), lookup(raw, "Id"), lookup(raw, "MemberId"))
}

// findLabel returns "" if the BMC only has a name for the part.
func findLabel(raw json.RawMessage) string {
	label := cmp.Or(
		lookup(raw, "PhysicalLocation", "PartLocation", "ServiceLabel"),
		lookup(raw, "Location", "PartLocation", "ServiceLabel"),
		lookup(raw, "DeviceLocator"),
		lookup(raw, "Location"), // HPE's SmartStorage
	)

	bay := lookup(raw, "Oem", "Hpe", "BayNumber")
	if strings.Contains(label, "Bay=Unknown") { // an iLO forgets the place of a dead drive, but for its number
		bay = lookup(raw, "PhysicalLocation", "PartLocation", "LocationOrdinalValue")
		label, _, _ = strings.Cut(label, ":")
	}

	if bay != "" {
		return strings.TrimPrefix(label+", bay "+bay, ", ")
	}

	return label
}

// readActiveFaults reads the vendor's own list, and reports whether it has any. Its messages name the parts.
func (r *hardwareReader) readActiveFaults(ctx context.Context, e *examination) bool {
	if e.vendor.faultLog == "" {
		return false
	}

	entries, _ := r.c.readLogEnd(ctx, e.findLog(ctx, []string{e.vendor.faultLog}))
	before := len(r.Faults)

	for _, entry := range entries {
		r.addFault(entry.Severity, "", entry.Message)
	}

	return len(r.Faults) > before
}

func (r *hardwareReader) readOtherParts(ctx context.Context, e *examination) {
	chassis, _ := r.c.chassisOf(ctx, e.sys) // concludeFaults says if no part was found
	for _, box := range slices.Concat(chassis, r.c.enclosuresOf(ctx, e.vendor)) {
		r.readChassisParts(ctx, box.raw)
	}

	for _, group := range []struct{ kind, summary, collection string }{
		{"DIMM", "MemorySummary", "Memory"},
		{"processor", "ProcessorSummary", "Processors"},
	} {
		if readHealth(e.sys.descend(group.summary)) != bmcreport.OK {
			r.noteMembers(ctx, group.kind, linkAt(e.sys.raw, group.collection))
		}
	}
}

// readChassisParts prefers Power and Thermal to the subsystems that replace them, because each has all its parts in one document.
func (r *hardwareReader) readChassisParts(ctx context.Context, chassis json.RawMessage) {
	sensor := lookup(chassis, "PhysicalSecurity", "IntrusionSensor")
	if strings.EqualFold(sensor, string(schemas.HardwareIntrusionIntrusionSensor)) {
		r.addFault(bmcreport.Warning, "", "the cover of the chassis is or was open")
	}

	power := r.read(ctx, link(linkAt(chassis, "Power")))
	if !r.noteItems("power supply", descend(power, "PowerSupplies")) {
		subsystem := r.read(ctx, link(linkAt(chassis, "PowerSubsystem")))
		r.noteMembers(ctx, "power supply", linkAt(subsystem, "PowerSupplies"))
	}

	thermal := r.read(ctx, link(linkAt(chassis, "Thermal")))
	r.noteItems("temperature", descend(thermal, "Temperatures"))

	subsystem := r.read(ctx, link(linkAt(chassis, "ThermalSubsystem")))
	if !r.noteItems("fan", descend(thermal, "Fans")) {
		r.noteMembers(ctx, "fan", linkAt(subsystem, "Fans"))
	}

	leaks := r.read(ctx, link(linkAt(subsystem, "LeakDetection")))
	r.noteMembers(ctx, "leak detector", linkAt(leaks, "LeakDetectors"))
}

// noteItems reports whether an array has any parts.
func (r *hardwareReader) noteItems(kind string, array json.RawMessage) bool {
	items := *schema[list[json.RawMessage]](array)
	for _, item := range items {
		r.notePart(kind, item)
	}

	return len(items) > 0
}

func (r *hardwareReader) noteMembers(ctx context.Context, kind, collection string) {
	r.each(ctx, link(collection), "Id", func(_ string, raw json.RawMessage) { r.notePart(kind, raw) })
}

// concludeFaults adds what the system document itself says, so that a system that is not OK always has a fault.
func (r *hardwareReader) concludeFaults(e *examination) {
	if health := e.readSystemHealth(); isFaulty(health) {
		for _, condition := range *schema[list[json.RawMessage]](e.sys.descend("Status", "Conditions")) {
			r.addFault(normalizeHealth(lookup(condition, "Severity")), "", cmp.Or(lookup(condition, "Message"), lookup(condition, "MessageId")))
		}

		if len(r.Faults) == 0 {
			r.noteSubsystems(e)
		}
		if len(r.Faults) == 0 {
			r.addFault(health, "the system", "no faulty part was found, so see the BMC's event log")
		}
	}

	slices.SortStableFunc(r.Faults, func(a, b bmcreport.Fault) int {
		return bmcreport.RankSeverity(a.Severity) - bmcreport.RankSeverity(b.Severity)
	})
}

func (r *hardwareReader) noteSubsystems(e *examination) {
	rollups := e.vendor.rollups
	if rollups.in == nil {
		return
	}

	all := e.sys.descend(rollups.in...)
	for _, key := range slices.Sorted(slices.Values(keysOf(all))) {
		name, isRollup := strings.CutSuffix(key, rollups.suffix)
		if isRollup && !slices.Contains(rollups.ignored, name) {
			health := cmp.Or(readHealth(descend(all, key)), normalizeHealth(lookup(all, key)))
			r.addFault(health, fmt.Sprintf("the subsystem %s", name), "")
		}
	}
}

func (e *examination) readSystemHealth() string {
	return healthOf(*schema[schemas.Status](e.sys.descend("Status")))
}
