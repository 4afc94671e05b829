package redfishtest

import (
	"slices"
	"strconv"
	"time"
)

// Trouble is what is wrong with a machine, or keeps its firmware busy. The logs and drives have the shapes of the dumps in
// NVIDIA/libredfish. No dump has a failed DIMM, a halted POST or a running update, so those follow the schemas in the dumps.
type Trouble struct {
	// DIMM and Drive are the places of parts that have failed.
	DIMM, Drive string
	// Halts means that the self-test has stopped at an error. The [Machine] decides how long it lasts.
	Halts bool
	// Update is the name of a running firmware update.
	Update string
}

// reportRules describe where a BMC shows the events and the state of its firmware. The zero value has no logs.
type reportRules struct {
	// owner has the log services. events, faults and bare are their Ids, and bare has no Entries.
	owner                Resource
	events, faults, bare string
	newestFirst          bool
	// lifecycleController is Dell's DellLCService, and systemStatus Lenovo's boot stage.
	lifecycleController, systemStatus bool
	update                            updateStyle
}

type event struct {
	at                time.Time
	severity, message string
}

const (
	updateServicePath = "/redfish/v1/UpdateService"
	lifecycleService  = "/Oem/Dell/DellLCService"
	lifecycleAction   = lifecycleService + "/Actions/DellLCService.GetRemoteServicesAPIStatus"

	// clockError is how far the clock of every BMC is behind, as an unsynchronised one may be.
	clockError = 26 * time.Hour
)

// SetTrouble replaces the trouble of the machine, and logs the parts that have newly failed.
func (s *Service) SetTrouble(t Trouble) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, fault := range t.listFaults() {
		if !slices.Contains(s.trouble.listFaults(), fault) {
			s.events = append(s.events, event{time.Now(), "Critical", fault})
		}
	}

	s.trouble = t
}

// Trouble returns what SetTrouble has set.
func (s *Service) Trouble() Trouble {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.trouble
}

// LogEvent adds an entry of some age to the event log.
func (s *Service) LogEvent(age time.Duration, severity, message string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.events = append(s.events, event{time.Now().Add(-age), severity, message})
}

func (t Trouble) listFaults() (messages []string) {
	if t.DIMM != "" {
		messages = append(messages, "Uncorrectable memory error on "+t.DIMM+".")
	}
	if t.Drive != "" {
		messages = append(messages, "Fault detected on the drive in "+t.Drive+".")
	}

	return messages
}

func (s *Service) addSystemReports(d Document) {
	s.mu.Lock()
	defer s.mu.Unlock()

	rules := s.profile.reports
	if rules.owner == ResourceSystem {
		d["LogServices"] = link(s.systemPath() + "/LogServices")
	}

	if rules.systemStatus {
		d["Oem"] = Document{"Lenovo": Document{"SystemStatus": s.nameStage().lenovo}}
	}

	if len(s.trouble.listFaults()) > 0 {
		d["Status"] = Document{"State": "Enabled", "Health": "Critical", "HealthRollup": "Critical"}
		d["Memory"] = link(s.systemPath() + "/Memory")
		d["Storage"] = link(s.systemPath() + "/Storage")
	}
}

func (s *Service) addManagerReports(d Document) {
	d["DateTime"] = formatClock(time.Now())

	rules := s.profile.reports
	if rules.owner == ResourceManager {
		d["LogServices"] = link(s.managerPath() + "/LogServices")
	}

	if links := child(d, "Links"); rules.lifecycleController {
		dell := child(links, "Oem", "Dell")
		if dell == nil {
			dell = Document{}
			links["Oem"] = Document{"Dell": dell}
		}

		dell["DellLCService"] = link(s.managerPath() + lifecycleService)
	}
}

func formatClock(at time.Time) string { return at.Add(-clockError).UTC().Format(time.RFC3339) }

type stageName struct{ dell, lenovo string }

// nameStage follows the enumerations ServerStatus of DellLCService and SystemStatus of LenovoComputerSystem. The caller holds the lock.
func (s *Service) nameStage() stageName {
	progress := s.progress()

	switch {
	case progress == SelfTest && s.trouble.Update != "":
		return stageName{"AutomatedTaskExecution", "SystemOn_StartingUEFI"}
	case progress == SelfTest && s.trouble.Halts:
		return stageName{"HaltedF1/F2Prompt", "SystemStoppedInUEFI"}
	}

	return map[Progress]stageName{
		poweredOff: {"PoweredOff", "SystemPowerOff_StateUnknown"},
		SelfTest:   {"InPOST", "SystemOn_StartingUEFI"},
		InFirmware: {"OutOfPOST", "SystemRunningInUEFI"},
		KernelRuns: {"OutOfPOST", "BootingOSOrInUndetectedOS"},
	}[progress]
}

func (s *Service) postRemoteServicesStatus(x *exchange) Answer {
	if !s.profile.reports.lifecycleController {
		return s.notFound(x)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	return found(Document{"LCStatus": "Ready", "ServerStatus": s.nameStage().dell})
}

// findReport returns the document of a log, of a failed part, of a job or of the update service, or nil.
func (s *Service) findReport(path string) Document {
	s.mu.Lock()
	defer s.mu.Unlock()

	documents := map[string]Document{}
	s.addLogs(documents)
	s.addFailedParts(documents)
	s.addJobs(documents)

	if s.profile.reports.update == updateAsFlashState {
		flash := Document{"State": "Idle"}
		if s.trouble.Update != "" {
			flash = Document{"State": "Updating", "FlashProgressPercent": 40}
		}

		documents[updateServicePath] = Document{"Id": "UpdateService", "Oem": Document{"Hpe": flash}}
	}

	if s.profile.reports.lifecycleController {
		documents[s.managerPath()+lifecycleService] = Document{"Id": "DellLCService"}
	}

	d := documents[path]
	if d != nil {
		d["@odata.id"] = path
	}

	return d
}

func (s *Service) addLogs(documents map[string]Document) {
	rules := s.profile.reports

	owner := map[Resource]string{ResourceSystem: s.systemPath(), ResourceManager: s.managerPath()}[rules.owner]
	if owner == "" {
		return
	}

	faults := make([]event, 0, 2)
	for _, message := range s.trouble.listFaults() {
		faults = append(faults, event{time.Now(), "Critical", message})
	}

	var services []string

	for _, id := range slices.DeleteFunc([]string{rules.bare, rules.events, rules.faults}, func(id string) bool { return id == "" }) {
		path := owner + "/LogServices/" + id
		services = append(services, path)
		documents[path] = Document{"Id": id}

		if id != rules.bare {
			documents[path]["Entries"] = link(path + "/Entries")
			documents[path+"/Entries"] = rules.listEntries(map[string][]event{rules.events: s.events, rules.faults: faults}[id])
		}
	}

	documents[owner+"/LogServices"] = collection(owner+"/LogServices", "LogServiceCollection", services)
}

func (r reportRules) listEntries(events []event) Document {
	entries := make([]Document, 0, len(events))
	for i, e := range events {
		entries = append(entries, Document{"Id": strconv.Itoa(i + 1), "Created": formatClock(e.at), "Severity": e.severity, "Message": e.message})
	}

	if r.newestFirst {
		slices.Reverse(entries)
	}

	return Document{"Members": entries, "Members@odata.count": len(entries)}
}

func (s *Service) addFailedParts(documents map[string]Document) {
	memory := s.systemPath() + "/Memory"
	storage := s.systemPath() + "/Storage"
	dead := Document{"State": "UnavailableOffline", "Health": "Critical"}

	if place := s.trouble.DIMM; place != "" {
		documents[memory] = collection(memory, "MemoryCollection", []string{memory + "/1"})
		documents[memory+"/1"] = Document{"Id": "1", "Name": "Memory", "DeviceLocator": place, "Status": dead}
	}

	if place := s.trouble.Drive; place != "" {
		drive := storage + "/1/Drives/1"
		documents[storage] = collection(storage, "StorageCollection", []string{storage + "/1"})
		documents[storage+"/1"] = Document{"Id": "1", "Drives": []Document{link(drive)}, "Status": Document{"Health": "OK", "HealthRollup": "Critical"}}
		documents[drive] = Document{"Id": "1", "Name": "", "Status": dead, "PhysicalLocation": Document{"PartLocation": Document{"ServiceLabel": place}}}
	}
}
