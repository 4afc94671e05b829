package redfishtest

import "maps"

// Profile describes how a vendor's BMC shows a machine and handles writes. The vendor functions
// ([Supermicro], [Dell], …) return a new value each time, which you may change. The zero Profile
// means [Generic].
type Profile struct {
	// Name is the profile's name in lower case, e.g. "supermicro".
	Name string
	// Manufacturer is shown by the System, Vendor and Product by the root.
	Manufacturer, Vendor, Product string
	// RedfishVersion is shown by the root.
	RedfishVersion string
	// Registry prefixes the standard messages, e.g. "Base.1.8".
	Registry string
	// SystemID, ChassisID and ManagerID are the last parts of the paths.
	SystemID, ChassisID, ManagerID string
	// SystemIDIsSerial uses the machine's serial number as the name of the System, if there is one.
	SystemIDIsSerial bool
	// Capitals writes the values of enumerations in capitals, and expects them so. No real BMC is
	// known that does this. However, no enumeration has values that differ only in case.
	Capitals bool
	// NoInterfaces means that there are no EthernetInterfaces of the host.
	NoInterfaces bool
	// SharedPort means that the BMC uses a port of a network card without standby power. It cannot
	// be reached while the machine is off (metal3-docs#478).
	SharedPort bool
	// Expands offers the query $expand=. for collections (DSP0266, "The $expand query parameter").
	Expands bool
	// RefusesTaskExpansion answers that query with 501 for the tasks, as DSP0266 says for a query that is not supported.
	RefusesTaskExpansion bool
	// Boot, Reset, Session and ETag describe how the BMC handles requests.
	Boot    BootRules
	Reset   ResetRules
	Session SessionRules
	ETag    ETagRules
	Media   MediaRules
	Tasks   TaskRules
	// Consoles says how the machine's screen and serial line are reached.
	Consoles ConsoleRules
	// Patched answers an accepted PATCH. Zero means 204 without a body.
	Patched Answer
	// Decorate changes documents into the vendor's form before they are sent.
	Decorate map[Resource]func(Hardware, Document)
	// Extra resources in addition to those of the machine.
	Extra []Extra
	// ExtraFor returns resources that show the machine's identity. It may be nil.
	ExtraFor func(Hardware) []Extra

	reports reportRules
}

// Resource is a kind of document that a profile can change.
type Resource string

// The documents of a service.
const (
	ResourceRoot           Resource = "root"
	ResourceSessionService Resource = "session-service"
	ResourceSystem         Resource = "system"
	ResourceSettings       Resource = "settings"
	ResourceChassis        Resource = "chassis"
	ResourceManager        Resource = "manager"
	ResourceInterface      Resource = "ethernet-interface"
	ResourceActionInfo     Resource = "reset-action-info"
	ResourceMedia          Resource = "virtual-media"
)

// Hardware is the machine's identity, as given in [Config].
type Hardware struct {
	Serial, BoardSerial, ChassisSerial, UUID, Model string
	MACs                                            []string
}

// Extra is another resource, for example a second System behind the same BMC.
type Extra struct {
	// Path is the whole path, such as "/redfish/v1/Systems/HGX_Baseboard_0". If its parent is a
	// collection of the service, the collection lists it.
	Path string
	// First lists the resource before the machine's own.
	First bool
	// Instead replaces the service's own document with this path.
	Instead bool
	// Document is what a GET shows.
	Document Document
	// Refusal answers the GET instead, for example with 503 while the host is off.
	Refusal Answer
}

// BootRules describe how a BMC handles writes of the boot override.
type BootRules struct {
	// Targets and Enabled are the allowed values. An empty Enabled is not shown, and allows
	// Disabled, Once and Continuous.
	Targets, Enabled []string
	// Unlisted are accepted targets that the BMC does not show.
	Unlisted []string
	// NoHTTPBootURI means that there is no HttpBootUri (new in ComputerSystem 1.9). It is also
	// missing if UefiHttp is no target.
	NoHTTPBootURI bool
	// URIAttribute is the BIOS setting with the URI for UEFI HTTP boot, on machines whose BMC has
	// no HttpBootUri (NVIDIA/libredfish#75, #76). It may be empty.
	URIAttribute string
	// DuringPOST answers boot writes from a power-on until a kernel runs (metal-operator#997), see
	// [ProgressReporter]. Zero accepts them.
	DuringPOST Answer
	// HideAllowable shows the allowed values only at the settings resource.
	HideAllowable bool
	// NoMode means that there is no BootSourceOverrideMode, and that it is refused
	// (metal-operator#982).
	NoMode bool
	// ModeRefusal answers a write of a mode that the BMC shows but cannot change
	// (metal-operator#606).
	ModeRefusal Answer
	// OmittedMode and OmittedEnabled are the values of properties that are missing in a PATCH
	// (Redfishtool#106). Empty means that the old value stays.
	OmittedMode, OmittedEnabled string
	// RequireAll refuses a PATCH without all three properties.
	RequireAll bool
	// RestTarget is shown without an active override. Empty means "None".
	RestTarget string
	// RestEnabled is shown without an active override. Empty means "Disabled".
	RestEnabled string
	// SameEnabledRefusal answers a PATCH that names BootSourceOverrideEnabled without changing it
	// (Ironic's story 2007355).
	SameEnabledRefusal Answer
	// ClearRefusal answers a PATCH that disables the override with the Target None
	// (metal-operator#998).
	ClearRefusal Answer
	// PxeReadBack is shown instead of Pxe if the mode is UEFI. Some Supermicro firmware shows
	// "UefiBootNext".
	PxeReadBack string
	// JobOnMode starts a configuration job for each write of a mode, even if nothing changes. The
	// answer is 202, and the task runs until the machine boots. The override is shown at once
	// (metal-operator#80, #81).
	JobOnMode bool
	// ModeIsBIOS means that the mode is the BIOS setting itself: the next boot applies it, and it
	// stays. Ironic changes the boot mode of a Dell in this way (drivers/modules/redfish/management.py;
	// metal-operator#81).
	ModeIsBIOS bool
	// AlwaysContinuous changes Once into Continuous, and never clears it.
	AlwaysContinuous bool
	// IgnoredByRestart ignores the override at a graceful restart, and keeps it for the next boot.
	IgnoredByRestart bool
	// Settings is the vendor's pending settings resource.
	Settings Settings

	// libvirt means that a write redefines a libvirt domain, see [SushyTools].
	libvirt bool
}

// Settings is a settings resource below the System (DSP0266 9.10).
type Settings struct {
	// ID is the last part of its path: "Settings", "SD" or "Pending". Empty means that there is
	// none.
	ID string
	// Annotated names it in @Redfish.Settings of the System.
	Annotated bool
	// Keys are its Boot properties. nil means that it has no Boot.
	Keys []string
	// Refusal answers a PATCH of Boot at the System, if only the settings resource accepts it. Zero
	// means that the System accepts it.
	Refusal Answer
	// Deferred shows a new override only at the settings resource, until the next boot uses it.
	Deferred bool
}

// ResetRules describe how a BMC handles ComputerSystem.Reset.
type ResetRules struct {
	// Types are the accepted reset types.
	Types []string
	// Advertised are the types that the BMC shows, if they differ. Some firmware shows
	// "GracefulShutdownGracefulRestart", because a comma is missing.
	Advertised []string
	// ActionInfo shows the types in an ActionInfo resource, and not in the System.
	ActionInfo bool
	// Done answers an accepted reset. Zero means 204 without a body.
	Done Answer
	// WhileOff answers a restart of a machine that is off. With zero, the BMC reports success and
	// does nothing (pbnj#75).
	WhileOff Answer
	// AlreadyOn and AlreadyOff answer an On or ForceOff that would change nothing. With zero, the
	// BMC reports success.
	AlreadyOn, AlreadyOff Answer
	// Busy answers resets while another one is running. With zero, they are queued.
	Busy Answer
	// Settling answers On for [Config].Settling after each power-off. Zero accepts it (ironic bug
	// 2162995).
	Settling Answer
}

// SessionRules describe how clients log in.
type SessionRules struct {
	// None means that there is no SessionService, and only Basic authentication.
	None bool
	// Limit is the maximum number of sessions, unless [Config] has one. Zero means 16.
	Limit int
	// LimitAnswer answers a log-in above the limit. Zero means 503 SessionLimitExceeded.
	LimitAnswer Answer
	// ProtectRoot means that even the service root needs credentials.
	ProtectRoot bool
	// Deleted answers a log-out. Zero means 204 without a body.
	Deleted Answer
	// Lockout is how many wrong passwords in a row lock the account, unless [Config] has a number.
	// Zero means never.
	Lockout int
}

// ETagRules describe how a BMC makes and checks entity tags.
type ETagRules struct {
	// None sends no ETag and ignores If-Match.
	None bool
	// Weak sends W/"…".
	Weak bool
	// Required answers a PATCH without If-Match. Zero accepts it.
	Required Answer
	// Accept is the accepted form of If-Match.
	Accept IfMatch
	// GzipSuffix adds "-gzip" to the tag if the client accepts gzip, and refuses that tag later
	// (gofish#511).
	GzipSuffix bool
	// RefuseOnActions answers an action with If-Match with 412 (gofish#511).
	RefuseOnActions bool
}

// IfMatch is a way to compare If-Match with the entity tag.
type IfMatch int

// The known ways.
const (
	IfMatchExact IfMatch = iota // as it was sent, or "*"
	IfMatchBare                 // only without W/ and quotes (gofish#275)
	IfMatchNever                // always 412 (gofish#277)
)

// With returns a profile that changes one kind of document after the vendor's own changes. Use it
// for firmware that differs, for example with a number instead of a string, or with a missing
// member.
func (p Profile) With(kind Resource, edit func(Hardware, Document)) Profile {
	before := p.Decorate[kind]
	decorate := maps.Clone(p.Decorate)
	if decorate == nil {
		decorate = make(map[Resource]func(Hardware, Document), 1)
	}
	decorate[kind] = func(h Hardware, d Document) {
		if before != nil {
			before(h, d)
		}
		edit(h, d)
	}
	p.Decorate = decorate
	return p
}

// Profiles returns every vendor profile.
func Profiles() []Profile {
	return []Profile{
		Generic(), Supermicro(), SupermicroX10(), Dell(), DellIDRAC10(), HPE(), Lenovo(), AMI(),
		Huawei(), Cisco(), NVIDIA(), OpenBMC(), SushyTools(),
	}
}

// ProfileNamed returns the profile with this name.
func ProfileNamed(name string) (Profile, bool) {
	for _, p := range Profiles() {
		if p.Name == name {
			return p, true
		}
	}
	return Profile{}, false
}
