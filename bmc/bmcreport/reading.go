// Package bmcreport describes what a BMC reports about its machine, and words that for all jobs and views. It contacts no BMC.
package bmcreport

import (
	"slices"
	"time"
)

// Topic is a part of a reading that costs requests of its own.
type Topic string

// The topics.
const (
	TopicStage     Topic = "boot stage"
	TopicUpdate    Topic = "firmware updates"
	TopicFaults    Topic = "health"
	TopicLog       Topic = "event log"
	TopicBootOrder Topic = "boot order"
	TopicSettings  Topic = "BIOS settings"
)

// Query says what to read.
type Query struct {
	Topics []Topic
	// Since is where the event log begins.
	Since time.Time
}

// Ask returns a query without the event log.
func Ask(topics ...Topic) Query { return Query{Topics: topics} }

// AskWhyDown returns the query for a machine that has been silent since a time.
func AskWhyDown(since time.Time) Query {
	return Query{Topics: []Topic{TopicStage, TopicUpdate, TopicFaults, TopicLog}, Since: since}
}

// Stage is how far a machine that is on has booted. The values are part of the API.
type Stage string

// The stages.
const (
	StageUnknown Stage = ""
	InPOST       Stage = "in-post"
	// Halted means that the firmware waits for a person, at an error prompt or in its setup.
	Halted Stage = "halted"
	// NoBootDevice means that the firmware has found nothing to boot.
	NoBootDevice Stage = "no-boot-device"
	PastPOST     Stage = "past-post"
)

// The values of Redfish's Health.
const (
	OK       = "OK"
	Warning  = "Warning"
	Critical = "Critical"
)

// Reading is the answer to a Query. An empty field only means "none" if Known has its topic (I14).
type Reading struct {
	Known []Topic `json:"known,omitempty"`
	// Power is On or Off, or another state of Redfish.
	Power string `json:"power,omitempty"`
	Stage Stage  `json:"stage,omitempty"`
	// StageName is the BMC's own word for Stage.
	StageName string `json:"stageName,omitempty"`
	// Update names the running task that is a firmware update, or is not known to be harmless.
	Update string `json:"update,omitempty"`
	// UpdateUnread is why something that would show an update could not be read. It is empty for a BMC that has no such thing.
	UpdateUnread string  `json:"-"`
	Faults       []Fault `json:"faults,omitempty"`
	// Log has the severe entries first, and the newest first among equals.
	Log []Entry `json:"log,omitempty"`
	// FirstBoot is the first enabled entry of the boot order.
	FirstBoot string `json:"firstBoot,omitempty"`
	// PendingSettings are the names of the BIOS settings that change in the next POST. Their values may be secret (I9).
	PendingSettings []string `json:"pendingSettings,omitempty"`
}

// Fault is a part that is not OK.
type Fault struct {
	Severity string `json:"severity"`
	// Part is its kind and its place, such as "drive Box 2:Bay 5". It is empty if Text names the part.
	Part string `json:"part,omitempty"`
	Text string `json:"text,omitempty"`
}

// Entry is an entry of the event log.
type Entry struct {
	// Time is by this host's clock. It is zero if the BMC has not dated the entry.
	Time     time.Time `json:"time,omitzero"`
	Severity string    `json:"severity"`
	Message  string    `json:"message"`
}

// Knows reports whether the BMC has answered on a topic.
func (r Reading) Knows(topic Topic) bool { return slices.Contains(r.Known, topic) }

// MayBeUpdating reports whether the power must stay on (I14, I30).
func (r Reading) MayBeUpdating() bool { return r.Update != "" || r.UpdateUnread != "" }

// IsOff reports whether the machine is known to be off.
func (r Reading) IsOff() bool { return r.Power == "Off" }

// IsBeforeBoot reports whether the firmware has not got to its boot order, so that neither that order nor Talos is to blame.
func (r Reading) IsBeforeBoot() bool { return r.Update != "" || r.Stage == InPOST || r.Stage == Halted }

// HasCritical reports whether an active fault is critical. The log does not count, because every power outage leaves such entries.
func (r Reading) HasCritical() bool {
	return slices.ContainsFunc(r.Faults, func(f Fault) bool { return f.Severity == Critical })
}

// RankSeverity returns a smaller number for a graver severity.
func RankSeverity(severity string) int {
	switch severity {
	case Critical:
		return 0
	case Warning:
		return 1
	}

	return 2
}
