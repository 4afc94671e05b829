package redfishtest

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Default credentials.
const (
	DefaultUsername = "admin"
	DefaultPassword = "password"
)

// Config describes one BMC and the machine behind it. Every field is optional.
type Config struct {
	// Profile is the vendor; the zero value is [Generic].
	Profile Profile
	// Serial is the serial number of the system (SMBIOS type 1; Dell's service tag), BoardSerial
	// that of the board (type 2), and ChassisSerial that of the enclosure (type 3). An empty
	// ChassisSerial means Serial. They are shown without changes in the vendor's places, so blanks
	// and placeholders are possible.
	Serial, BoardSerial, ChassisSerial string
	// UUID is the system's UUID. It is shown without changes.
	UUID string
	// Model is the product name.
	Model string
	// MACs are the addresses of the host's network interfaces.
	MACs []string
	// Username and Password are the only account.
	Username, Password string
	// PowerLag is how long PoweringOn and PoweringOff are shown. With zero, the machine is switched
	// before the reset is answered.
	PowerLag time.Duration
	// POST is how long the self-test takes after each power-on. During this time,
	// [BootRules].DuringPOST answers boot writes.
	POST time.Duration
	// Settling is how long after each power-off [ResetRules].Settling answers On.
	Settling time.Duration
	// Latency delays every answer.
	Latency time.Duration
	// SessionTimeout ends unused sessions after this time. Zero means never.
	SessionTimeout time.Duration
	// Lockout is how many wrong passwords in a row lock the account. Zero uses the profile's value,
	// and a negative number means never. See [Service.Locked].
	Lockout int
	// Machine is switched by resets. nil means a [NullMachine].
	Machine Machine
	// OnOverride is called for every boot override that a client has written. It must not block or
	// call the service.
	OnOverride func(Override)
	// InitialPower is the initial state of the NullMachine. Another Machine knows its own state.
	InitialPower bool
	// BootMode is the firmware's default mode: "UEFI" (default) or "Legacy".
	BootMode string
	// SessionLimit is the maximum number of sessions. Zero uses the profile's value.
	SessionLimit int
	// RequestLimit is how many of the latest requests are kept. Zero means 1,000, and a negative
	// number means none.
	RequestLimit int
	// Extra resources in addition to the profile's, such as [HGXBaseboard].
	Extra []Extra
	// Certificate is for Start. nil makes a self-signed one.
	Certificate *tls.Certificate
	// Log receives a debug line for each request. nil discards them.
	Log *slog.Logger
}

// Override is the active boot override in Redfish terms.
type Override struct {
	Target  string // "Pxe", "Hdd", …
	Enabled string // "Disabled", "Once" or "Continuous"
	Mode    string // "UEFI" or "Legacy"
	// HTTPBootURI belongs to the target "UefiHttp".
	HTTPBootURI string
}

// Service is the Redfish service of one BMC. It is an [http.Handler], and serves HTTPS itself after
// Start. All methods are safe for concurrent use.
type Service struct {
	config   Config
	profile  Profile
	machine  Machine
	log      *slog.Logger
	username string
	password string

	ctx    context.Context // ended by Close; every wait of the service observes it
	cancel context.CancelFunc
	work   sync.WaitGroup // the power queue and the server

	mu       sync.Mutex // protects everything below
	closed   bool
	revision int // of the boot settings; the entity tag depends on it
	override Override
	lastBoot Override
	biosMode string
	dropNext bool // the next boot ignores the override
	onAt     time.Time
	offAt    time.Time
	media    map[string]medium // by slot
	// virtualCD is ServerBoot.1 of an iDRAC, which boots the virtual CD once.
	virtualCD         bool
	bios, pendingBIOS map[string]string
	tasks             []*task
	trouble           Trouble
	events            []event
	sessions          map[string]session
	strikes           int // wrong passwords in a row
	expired           bool
	tokens            []string
	nextID            int
	queue             []*transition
	showing           string // the power state during a transition
	faults            []*fault
	requests          []Request
	counts            counters
	server            *http.Server
	listener          net.Listener
	served            *tls.Certificate
	site              *Site          // set if the service has no server of its own
	at                netip.AddrPort // its address there
}

type counters struct {
	logins, refused, powerOns, configJobs int
	connections                           int
	inFlight, maxInFlight                 int
	resets                                []string
}

// New returns a service that can handle requests. Start serves it over HTTPS, and Close releases
// it.
func New(config Config) *Service {
	s := &Service{
		config: config, profile: config.Profile, machine: config.Machine, log: config.Log,
		username: config.Username, password: config.Password,
	}
	if s.profile.SystemIDIsSerial && config.Serial != "" {
		s.profile.SystemID = config.Serial
	}
	s.config.Profile = Profile{} // one copy is enough for 10,000 services
	if s.profile.SystemID == "" {
		s.profile = Generic()
	}
	if s.machine == nil {
		s.machine = &NullMachine{on: config.InitialPower}
	}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	if s.username == "" && s.password == "" {
		s.username, s.password = DefaultUsername, DefaultPassword
	}
	s.biosMode = cmp.Or(config.BootMode, modeUEFI)
	if s.config.RequestLimit == 0 {
		s.config.RequestLimit = 1000
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.override = s.restOverride()
	s.lastBoot = s.override
	return s
}

// SystemPath returns the path of the machine's System, "/redfish/v1/Systems/1".
func (s *Service) SystemPath() string { return s.systemPath() }

// Override returns the boot override for the next boot.
func (s *Service) Override() Override {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settle()
	return s.override
}

// SetOverride replaces the boot override, like a person on the BMC's web page.
func (s *Service) SetOverride(o Override) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.override = o
	s.revision++
}

// PowerState returns what the BMC shows: On, Off, PoweringOn or PoweringOff.
func (s *Service) PowerState() string {
	s.mu.Lock()
	showing := s.showing
	s.mu.Unlock()
	if showing != "" {
		return showing
	}
	if s.machine.Powered() {
		return stateOn
	}
	return stateOff
}

// OpenSessions returns the number of open sessions.
func (s *Service) OpenSessions() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireSessions()
	return len(s.sessions)
}

// SessionsOpened returns when each open session began, oldest first.
func (s *Service) SessionsOpened() []time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expireSessions()
	times := make([]time.Time, 0, len(s.sessions))
	for _, live := range s.sessions {
		times = append(times, live.opened)
	}
	slices.SortFunc(times, time.Time.Compare)
	return times
}

// Logins returns how many sessions were created.
func (s *Service) Logins() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts.logins
}

// RefusedLogins returns how often a user name or password was wrong, in a log-in or in Basic
// authentication. Real BMCs lock the account after some of them, see [Config].Lockout.
func (s *Service) RefusedLogins() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts.refused
}

// PowerOns returns how often the machine was switched on. Restarts count as well.
func (s *Service) PowerOns() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts.powerOns
}

// Resets returns the types of all successful resets, oldest first, including those that changed
// nothing.
func (s *Service) Resets() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.counts.resets...)
}

// ConfigJobs returns how many configuration jobs writes of a boot mode have started, see
// [BootRules].
func (s *Service) ConfigJobs() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts.configJobs
}

// MaxInFlight returns the largest number of simultaneous requests. It should be 1 (metal3
// ironic-image#688).
func (s *Service) MaxInFlight() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts.maxInFlight
}
