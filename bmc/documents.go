package bmc

import (
	"encoding/json"
	"slices"
	"strings"
)

// The documents have only the properties that this package uses.

// needed lists, by type, the properties that a document must have to be used if it arrived with a
// server error. A system without one of its serials could look like another machine (I1).
var needed = map[string][]string{
	"ServiceRoot":       {"Systems"},
	"ComputerSystem":    {"SerialNumber", "UUID", "PowerState", "Boot", "Actions"},
	"Chassis":           {"SerialNumber"},
	"Assembly":          {"Assemblies"},
	"EthernetInterface": {"MACAddress"},
	"ActionInfo":        {"Parameters"},
}

// complete reports whether a body is the document at a path with all needed properties.
func complete(path string, body []byte) bool {
	var properties map[string]json.RawMessage
	var head struct {
		ID   link `json:"@odata.id"`
		Type text `json:"@odata.type"`
	}
	if decode(body, &properties) != nil || decode(body, &head) != nil || !samePath(string(head.ID), path) {
		return false
	}
	kind := lastOf(string(head.Type))
	wanted, known := needed[kind]
	if strings.HasSuffix(kind, "Collection") {
		wanted, known = []string{"Members"}, true
	}
	return known && !slices.ContainsFunc(wanted, func(property string) bool {
		value := string(properties[property])
		return value == "" || value == "null"
	})
}

// isDocument reports whether a body is a resource, and not only an error.
func isDocument(body []byte) bool {
	var head struct {
		ID link `json:"@odata.id"`
	}
	return decode(body, &head) == nil && head.ID != ""
}

type rootDocument struct {
	Vendor         text            `json:"Vendor"`
	Product        text            `json:"Product"`
	Systems        link            `json:"Systems"`
	Chassis        link            `json:"Chassis"`
	Managers       link            `json:"Managers"`
	SessionService link            `json:"SessionService"`
	UpdateService  link            `json:"UpdateService"`
	Tasks          link            `json:"Tasks"`
	JobService     link            `json:"JobService"`
	Features       json.RawMessage `json:"ProtocolFeaturesSupported"`
	Links          object[struct {
		Sessions link `json:"Sessions"`
	}] `json:"Links"`
	Oem json.RawMessage `json:"Oem"`
}

// sessions returns the path for log-ins, or "". Some roots have no direct link to it (sushy bug
// 1754514). The password is only sent to a path that looks right.
func (r *rootDocument) sessions() string {
	looks := func(l link) bool { return strings.Contains(strings.ToLower(string(l)), "session") }
	switch {
	case looks(r.Links.value.Sessions):
		return string(r.Links.value.Sessions)
	case looks(r.SessionService):
		return strings.TrimRight(string(r.SessionService), "/") + "/Sessions"
	}
	return ""
}

type collectionDocument struct {
	Members  list[link] `json:"Members"`
	NextLink link       `json:"Members@odata.nextLink"`
}

type systemDocument struct {
	path string
	raw  json.RawMessage
	etag string // from the header, or else from the document

	ID           text                  `json:"Id"`
	Name         text                  `json:"Name"`
	ETag         text                  `json:"@odata.etag"`
	SystemType   text                  `json:"SystemType"`
	Manufacturer text                  `json:"Manufacturer"`
	Model        text                  `json:"Model"`
	SerialNumber text                  `json:"SerialNumber"`
	SKU          text                  `json:"SKU"`
	UUID         text                  `json:"UUID"`
	PowerState   text                  `json:"PowerState"`
	Boot         object[bootDocument]  `json:"Boot"`
	Actions      object[systemActions] `json:"Actions"`
	Interfaces   link                  `json:"EthernetInterfaces"`
	Media        link                  `json:"VirtualMedia"`
	Bios         link                  `json:"Bios"`
	SecureBoot   link                  `json:"SecureBoot"`
	Storage      link                  `json:"Storage"`
	FRU          link                  `json:"FruInfo"` // ASRock Rack
	Logs         link                  `json:"LogServices"`
	Links        object[struct {
		Chassis  list[link] `json:"Chassis"`
		Managers list[link] `json:"ManagedBy"`
	}] `json:"Links"`
	Settings object[struct {
		Object link `json:"SettingsObject"`
	}] `json:"@Redfish.Settings"`
	Oem json.RawMessage `json:"Oem"`

	// fields is raw by its keys, once descend has needed them.
	fields map[string]json.RawMessage
}

// descend parses the document only once, because an examination reads several of its parts.
func (d *systemDocument) descend(keys ...string) json.RawMessage {
	if len(keys) == 0 {
		return d.raw
	}
	if d.fields == nil {
		_ = json.Unmarshal(d.raw, &d.fields) // readSystem has parsed it
	}

	return descend(d.fields[keys[0]], keys[1:]...)
}

// id returns the name of the system for people.
func (s *systemDocument) id() string {
	if s.ID != "" {
		return string(s.ID)
	}
	return lastElement(s.path)
}

// settings returns the resource with the settings for the next boot, or "" if there is none below
// the system.
func (s *systemDocument) settings() string { return below(s.path, string(s.Settings.value.Object)) }

// below returns a path if it is below a resource, and "" otherwise. This is required for every
// write. A broken document could lead to another system of the same BMC, and the wrong machine
// would be armed or reset (I1).
func below(resource, path string) string {
	prefix := strings.TrimRight(resource, "/") + "/"
	if len(path) > len(prefix) && strings.EqualFold(path[:len(prefix)], prefix) {
		return path
	}
	return ""
}

func (s *systemDocument) hasReset() bool { return s.Actions.value.Reset.set }

// bootsNetwork reports whether the system has a boot override that supports PXE.
func (s *systemDocument) bootsNetwork() bool {
	boot := s.Boot.value
	if len(boot.Targets) > 0 {
		return contains(boot.Targets, targetPXE)
	}
	return boot.Target != nil || boot.Enabled != nil || s.Boot.set && s.settings() != ""
}

type bootDocument struct {
	// These are pointers, because what may be sent depends on whether the BMC shows a property.
	Target  *text      `json:"BootSourceOverrideTarget"`
	Enabled *text      `json:"BootSourceOverrideEnabled"`
	Mode    *text      `json:"BootSourceOverrideMode"`
	URI     *text      `json:"HttpBootUri"`
	Targets list[text] `json:"BootSourceOverrideTarget@Redfish.AllowableValues"`
	Modes   list[text] `json:"BootSourceOverrideMode@Redfish.AllowableValues"`
	// Enableds are the allowed values of Enabled.
	Enableds list[text] `json:"BootSourceOverrideEnabled@Redfish.AllowableValues"`
}

func (b bootDocument) showsMode() bool {
	return len(b.Modes) > 0 || (b.Mode != nil && *b.Mode != "")
}

// offers reports whether the BMC lists a target, or has no list.
func (b bootDocument) offers(target string) bool {
	return len(b.Targets) == 0 || contains(b.Targets, target)
}

// isBootOrder reports whether the override is permanent and has no value that turns it off. Then it
// is the machine's own boot order, and its mode is the firmware, as with sushy-tools.
func (b bootDocument) isBootOrder() bool {
	offersNone := b.Target != nil && b.offers(targetNone)
	return b.override().Lasting() && !offersNone && !contains(b.Enableds, enabledDisabled)
}

func (b bootDocument) showsOnce() bool { return strings.EqualFold(value(b.Enabled), enabledOnce) }

func (b bootDocument) override() BootOverride {
	return BootOverride{Target: value(b.Target), Enabled: value(b.Enabled), Mode: value(b.Mode), HTTPBootURI: value(b.URI)}
}

type systemActions struct {
	Reset object[resetAction] `json:"#ComputerSystem.Reset"`
}

type resetAction struct {
	Target link       `json:"target"`
	Types  list[text] `json:"ResetType@Redfish.AllowableValues"`
	Info   link       `json:"@Redfish.ActionInfo"`
}

type actionInfoDocument struct {
	Parameters list[struct {
		Name   text       `json:"Name"`
		Values list[text] `json:"AllowableValues"`
	}] `json:"Parameters"`
}

type chassisDocument struct {
	path string
	raw  json.RawMessage

	ID           text `json:"Id"`
	Name         text `json:"Name"`
	Type         text `json:"ChassisType"`
	SerialNumber text `json:"SerialNumber"`
	Assembly     link `json:"Assembly"`
	Adapters     link `json:"NetworkAdapters"`
	Links        object[struct {
		Systems list[link] `json:"ComputerSystems"`
	}] `json:"Links"`
	Oem json.RawMessage `json:"Oem"`
}

type assemblyDocument struct {
	Assemblies list[struct {
		Name         text            `json:"Name"`
		Model        text            `json:"Model"`
		SerialNumber text            `json:"SerialNumber"`
		Oem          json.RawMessage `json:"Oem"`
	}] `json:"Assemblies"`
}

func value(t *text) string {
	if t == nil {
		return ""
	}
	return string(*t)
}

// spelled returns a value as the BMC lists it, or else as the schema does.
func spelled(listed []text, value string) string {
	if i := slices.IndexFunc(listed, func(l text) bool { return strings.EqualFold(string(l), value) }); i >= 0 {
		return string(listed[i])
	}
	return value
}

func contains(values list[text], want string) bool {
	return slices.ContainsFunc(values, func(v text) bool { return strings.EqualFold(string(v), want) })
}
