package redfishtest

import (
	"encoding/json"
	"strconv"
	"strings"
)

// Habit is a behaviour of BMCs from several vendors, in addition to their profiles. Tests combine
// habits and profiles at random.
type Habit struct {
	Name string
	// Apply returns a profile with the habit, and does not change its argument.
	Apply func(Profile) Profile
}

// Habits returns all habits. A client must be able to install a machine with any of them.
func Habits() []Habit {
	return []Habit{
		{"capitals", func(p Profile) Profile { p.Capitals = true; return p }},
		{"placeholder-uuid", placeholderUUID},
		{"host-link", HostLink},
		{"adapters-only", AdaptersOnly},
		{"interrupted-tasks", func(p Profile) Profile {
			p.Tasks = TaskRules{Patches: true, Resets: true, Media: true, State: "Interrupted", NoLocation: p.Tasks.NoLocation}
			return p
		}},
		{"mode-job", func(p Profile) Profile { p.Boot.JobOnMode = true; return p }},
		{"no-boot-uri", func(p Profile) Profile { p.Boot.NoHTTPBootURI = true; return p }},
		{"expands", func(p Profile) Profile { p.Expands = true; return p }},
		{"continuous", func(p Profile) Profile { p.Boot.AlwaysContinuous = true; return p }},
	}
}

// placeholderUUID shows the UUID of AMI's reference BIOS, which many boards have.
func placeholderUUID(p Profile) Profile {
	return p.With(ResourceSystem, func(_ Hardware, d Document) { d["UUID"] = "00020003-0004-0005-0006-000700080009" })
}

// LinkMAC is the address of the link between host and BMC, see [HostLink].
const LinkMAC = "7e:d3:0a:11:22:33"

// HostLink lists the link between host and BMC first among the System's EthernetInterfaces, as
// Lenovo and Supermicro machines do (DSP2046, EthernetInterface.Links.HostInterface).
func HostLink(p Profile) Profile {
	return p.withExtra(func(p Profile, h Hardware) []Extra {
		path := p.systemOf(h) + "/EthernetInterfaces/ToManager"
		return []Extra{{Path: path, First: true, Instead: true, Document: Document{
			"@odata.id": path, "@odata.type": "#EthernetInterface.v1_9_0.EthernetInterface",
			"Id": "ToManager", "Name": "Ethernet Interface", "MACAddress": LinkMAC, "PermanentMACAddress": LinkMAC,
			"Links": Document{"HostInterface": link("/redfish/v1/Managers/" + p.ManagerID + "/HostInterfaces/1")},
		}}}
	})
}

// AdaptersOnly shows the host's addresses only at the network adapters of the Chassis, as many BMCs
// do until an operating system has run.
func AdaptersOnly(p Profile) Profile {
	adapters := "/redfish/v1/Chassis/" + p.ChassisID + "/NetworkAdapters"
	p.NoInterfaces = true
	p = p.With(ResourceChassis, func(_ Hardware, d Document) { d["NetworkAdapters"] = link(adapters) })
	return p.withExtra(func(_ Profile, h Hardware) []Extra {
		card := adapters + "/1"
		functions := card + "/NetworkDeviceFunctions"
		members := make([]string, 0, len(h.MACs))
		extra := make([]Extra, 0, len(h.MACs)+3)
		for i, mac := range h.MACs {
			path := functions + "/" + strconv.Itoa(i+1)
			members = append(members, path)
			extra = append(extra, Extra{Path: path, Document: Document{
				"@odata.id": path, "@odata.type": "#NetworkDeviceFunction.v1_9_0.NetworkDeviceFunction", "Id": "1", "Name": "Function",
				"NetDevFuncType": "Ethernet", "Ethernet": Document{"MACAddress": mac, "PermanentMACAddress": mac},
			}})
		}
		return append(extra,
			Extra{Path: adapters, Document: collection(adapters, "NetworkAdapterCollection", []string{card})},
			Extra{Path: functions, Document: collection(functions, "NetworkDeviceFunctionCollection", members)},
			Extra{Path: card, Document: Document{
				"@odata.id": card, "@odata.type": "#NetworkAdapter.v1_9_0.NetworkAdapter", "Id": "1", "Name": "Adapter",
				"NetworkDeviceFunctions": link(functions),
			}})
	})
}

// withExtra adds further resources that show the machine's identity.
func (p Profile) withExtra(more func(Profile, Hardware) []Extra) Profile {
	before, own := p.ExtraFor, p
	p.ExtraFor = func(h Hardware) []Extra {
		all := more(own, h)
		if before != nil {
			all = append(all, before(h)...)
		}
		return all
	}
	return p
}

func (p Profile) systemOf(h Hardware) string {
	if p.SystemIDIsSerial && h.Serial != "" {
		return "/redfish/v1/Systems/" + h.Serial
	}
	return "/redfish/v1/Systems/" + p.SystemID
}

// enumerations are the properties whose values are listed in a schema (DSP2046), and the lists of
// their allowed values.
var enumerations = map[string]bool{
	"PowerState": true, "TaskState": true, "TaskStatus": true, "ConnectedVia": true, "ChassisType": true, "SystemType": true,
	keyTarget: true, keyEnabled: true, keyMode: true, "MediaTypes": true, "AllowableValues": true,
	keyTarget + "@Redfish.AllowableValues": true, keyEnabled + "@Redfish.AllowableValues": true,
	keyMode + "@Redfish.AllowableValues": true, "ResetType@Redfish.AllowableValues": true,
}

// capitals converts an answer to the BMC's spelling.
func (s *Service) capitals(a Answer) Answer {
	var document any
	if s.profile.Capitals && json.Unmarshal([]byte(a.Body), &document) == nil {
		a.Body = encode(inCapitals(document, false))
	}
	return a
}

// inCapitals converts the enumerations of a document to capitals.
func inCapitals(value any, enumeration bool) any {
	switch v := value.(type) {
	case map[string]any:
		for name, member := range v {
			v[name] = inCapitals(member, enumerations[name])
		}
	case []any:
		for i, member := range v {
			v[i] = inCapitals(member, enumeration)
		}
	case string:
		if enumeration {
			return strings.ToUpper(v)
		}
	}
	return value
}

// spelled converts a value to the spelling of the list. BMCs with capitals expect capitals. A value
// that is not in the list stays as it is.
func (s *Service) spelled(value string, list []string) string {
	if s.profile.Capitals {
		for _, one := range list {
			if strings.ToUpper(one) == value {
				return one
			}
		}
	}
	return value
}
