package bmc

import (
	"context"
	"encoding/json"
	"net/http"
)

// dellUpdating is the ServerStatus of a host whose Lifecycle Controller runs its staged jobs, such as a BIOS update.
const dellUpdating = "AutomatedTaskExecution"

// readDellStatus returns the ServerStatus of DellLCService, or "". That action is a POST, but it only reads.
func readDellStatus(ctx context.Context, e *examination) string {
	if e.dellStatus != nil || e.IsOff() {
		return orZero(e.dellStatus)
	}

	var status json.RawMessage
	if service := linkAt(e.readManager(ctx), "Links", "Oem", "Dell", "DellLCService"); service != "" {
		action := request{method: http.MethodPost, path: service + "/Actions/DellLCService.GetRemoteServicesAPIStatus", payload: struct{}{}}
		_, _ = e.c.fetch(ctx, action, 1, &status) // bootProgress stands in for it
	}

	e.dellStatus = new(lookup(status, "ServerStatus"))

	return *e.dellStatus
}

// readDellUpdate spares its requests while an operating system runs, because the Lifecycle Controller needs the host for itself.
func readDellUpdate(ctx context.Context, e *examination) bool {
	if e.dellStatus == nil && lookup(e.sys.raw, "BootProgress", "LastState") == "OSRunning" {
		return false
	}

	status := readDellStatus(ctx, e)
	if status == dellUpdating {
		e.Update = "a job of the Lifecycle Controller"
	}

	return status != ""
}
