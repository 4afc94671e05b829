package bmc

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Console is one way to a machine's screen or serial line, as its BMC offers it.
type Console struct {
	// Via is SSH, IPMI or Telnet for the serial line, KVMIP or Oem for the screen, as
	// in DSP2046.
	Via string `json:"via"`
	// Graphical says that it shows the screen, which takes a browser.
	Graphical bool `json:"graphical"`
	// Enabled says that nothing of it is switched off, as far as the BMC tells.
	Enabled bool `json:"enabled"`
	// Port is 0 where the BMC names none.
	Port int `json:"port,omitempty"`
	// Enter is what to type after the login; empty: the console is there at once.
	Enter string `json:"enter,omitempty"`
	// Leave are the keys that end it, in the words of the BMC.
	Leave string `json:"leave,omitempty"`
	// Source is the Redfish path that names it; empty: the BMC does not, and its maker's
	// manual does.
	Source string `json:"source,omitempty"`
	// SwitchOn is the write that switches it on; nil where it is on.
	SwitchOn *ConsoleSwitch `json:"switchOn,omitempty"`
}

// ConsoleSwitch is a PATCH that switches a console on.
type ConsoleSwitch struct {
	Path string `json:"path"`
	Body string `json:"body"`
}

// shellConsole is how a maker's command shell leads to the serial line.
type shellConsole struct {
	enter, leave string
	// unlisted says that SerialConsole of the Manager is something else, and the types
	// of CommandShell count.
	unlisted bool
}

// serialConsoles and graphicalConsoles are the connect types, the best first.
var (
	serialConsoles    = []string{"SSH", "IPMI", "Telnet"}
	graphicalConsoles = []string{"KVMIP", "Oem"}
)

const shellPort = 22

// consoleDocument is a console of a System or Manager. A System shows each protocol of
// the serial one as a member.
type consoleDocument struct {
	Enabled text                     `json:"ServiceEnabled"`
	Types   list[text]               `json:"ConnectTypesSupported"`
	SSH     object[protocolDocument] `json:"SSH"`
	IPMI    object[protocolDocument] `json:"IPMI"`
	Telnet  object[protocolDocument] `json:"Telnet"`
}

// protocolDocument is one protocol, of a System's SerialConsole or of NetworkProtocol.
type protocolDocument struct {
	Service  text `json:"ServiceEnabled"`
	Protocol text `json:"ProtocolEnabled"`
	Port     text `json:"Port"`
	Enter    text `json:"ConsoleEntryCommand"`
	Leave    text `json:"HotKeySequenceDisplay"`
}

type consolesDocument struct {
	path      string
	Serial    object[consoleDocument] `json:"SerialConsole"`
	Graphical object[consoleDocument] `json:"GraphicalConsole"`
	Shell     object[consoleDocument] `json:"CommandShell"`
	Protocols link                    `json:"NetworkProtocol"`
}

func (d *consoleDocument) protocol(via string) object[protocolDocument] {
	return map[string]object[protocolDocument]{"SSH": d.SSH, "IPMI": d.IPMI, "Telnet": d.Telnet}[via]
}

// URL is the address of the BMC's web pages and of its Redfish service.
func (c *Client) URL() string { return c.endpoint }

// Consoles lists the ways to the machine's serial line and screen, the best first, those
// that are switched off among them. It changes nothing.
func (c *Client) Consoles(ctx context.Context) ([]Console, error) {
	ctx, cancel := c.operation(ctx)
	defer cancel()
	all, err := c.driver.consoles(ctx)
	return all, c.explain("look for the console", err)
}

func (c redfish) consoles(ctx context.Context) ([]Console, error) {
	m, sys, err := c.system(ctx)
	if err != nil {
		return nil, err
	}
	system := consolesDocument{path: m.path}
	if err := json.Unmarshal(sys.raw, &system); err != nil {
		return nil, &badDocument{path: m.path, err: err}
	}
	manager, protocols, err := c.managerConsoles(ctx, m, sys)
	if err != nil {
		return nil, err
	}
	f := consoleFinder{system: system, manager: manager, protocols: protocols, shell: m.vendor.console}
	var all []Console
	for _, via := range serialConsoles {
		all = append(all, f.serial(via)...)
	}
	all = append(all, f.graphical()...)
	for i := range all {
		all[i].Enter, all[i].Leave = c.secrets.scrub(all[i].Enter), c.secrets.scrub(all[i].Leave)
	}
	return all, nil
}

// managerConsoles reads the machine's manager and its protocols. A BMC without them has
// fewer consoles, and no error.
func (c *Client) managerConsoles(ctx context.Context, m *machine, sys *systemDocument) (manager consolesDocument, protocols map[string]protocolDocument, err error) {
	paths, unlinked, err := c.managersOf(ctx, sys)
	if err != nil {
		return manager, nil, err
	}
	for _, path := range paths {
		var raw json.RawMessage
		var links managerDocument
		if _, err := c.get(ctx, path, &raw); absent(err) {
			continue
		} else if err != nil {
			return manager, nil, fmt.Errorf("read a manager: %w", err)
		}
		if json.Unmarshal(raw, &links) != nil || !links.manages(m.path, unlinked) || json.Unmarshal(raw, &manager) != nil {
			continue
		}
		manager.path = path
		break
	}
	if at := below(manager.path, string(manager.Protocols)); at != "" {
		var document map[string]json.RawMessage
		if _, err := c.get(ctx, at, &document); err != nil && !absent(err) {
			return manager, nil, fmt.Errorf("read the manager's protocols: %w", err)
		}
		protocols = map[string]protocolDocument{}
		for name, raw := range document {
			var p protocolDocument
			if json.Unmarshal(raw, &p) == nil && p.Protocol != "" {
				protocols[name] = p
			}
		}
	}
	return manager, protocols, nil
}

// consoleFinder puts together what System, Manager and maker's manual say.
type consoleFinder struct {
	system, manager consolesDocument
	protocols       map[string]protocolDocument
	shell           shellConsole
}

// serial is the way to the serial line by one protocol, or nothing.
func (f *consoleFinder) serial(via string) []Console {
	own := f.system.Serial.value.protocol(via)
	listed := contains(f.manager.Serial.value.Types, via)
	con := Console{Via: via, Port: port(own.value.Port, f.protocols[via].Port), Enter: string(own.value.Enter), Leave: string(own.value.Leave)}
	switch {
	case own.set:
		con.Source = f.system.path + "#/SerialConsole/" + via
	case listed:
		con.Source = f.manager.path + "#/SerialConsole"
	case f.shell.unlisted && contains(f.manager.Shell.value.Types, via):
		con.Source = f.manager.path + "#/CommandShell"
	case via == "SSH" && f.shell.enter != "" && !f.says():
	default:
		return nil
	}
	// Another port than that of the shell is the console's own.
	if via == "SSH" && (con.Port == 0 || con.Port == shellPort) {
		if con.Enter == "" {
			con.Enter = f.shell.enter
		}
		if con.Leave == "" {
			con.Leave = f.shell.leave
		}
	}
	switch {
	case off(own.value.Service):
		con.SwitchOn = switchOn(f.system.path, "SerialConsole", via, "ServiceEnabled")
	case listed && off(f.manager.Serial.value.Enabled):
		con.SwitchOn = switchOn(f.manager.path, "SerialConsole", "ServiceEnabled")
	case off(f.protocols[via].Protocol):
		con.SwitchOn = switchOn(string(f.manager.Protocols), via, "ProtocolEnabled")
	}
	con.Enabled = con.SwitchOn == nil
	return []Console{con}
}

// says tells whether the BMC says anything of a serial console.
func (f *consoleFinder) says() bool {
	return f.system.Serial.value.SSH.set || f.system.Serial.value.IPMI.set || len(f.manager.Serial.value.Types)+len(f.manager.Shell.value.Types) > 0
}

// graphical is the way to the screen.
func (f *consoleFinder) graphical() []Console {
	for _, d := range []*consolesDocument{&f.system, &f.manager} {
		i := slices.IndexFunc(graphicalConsoles, func(via string) bool { return contains(d.Graphical.value.Types, via) })
		if i < 0 {
			continue
		}
		con := Console{Via: graphicalConsoles[i], Graphical: true, Source: d.path + "#/GraphicalConsole"}
		switch {
		case off(d.Graphical.value.Enabled):
			con.SwitchOn = switchOn(d.path, "GraphicalConsole", "ServiceEnabled")
		case off(f.protocols[con.Via].Protocol):
			con.SwitchOn = switchOn(string(f.manager.Protocols), con.Via, "ProtocolEnabled")
		}
		con.Enabled = con.SwitchOn == nil
		return []Console{con}
	}
	return nil
}

func off(enabled text) bool { return strings.EqualFold(string(enabled), "false") }

// switchOn sets a property to true, by the names that lead to it.
func switchOn(path string, names ...string) *ConsoleSwitch {
	body := "true"
	for _, name := range slices.Backward(names) {
		body = fmt.Sprintf("{%q:%s}", name, body)
	}
	return &ConsoleSwitch{Path: path, Body: body}
}

// port is the first that is one.
func port(shown ...text) int {
	for _, s := range shown {
		if n, err := strconv.ParseUint(string(s), 10, 16); err == nil && n > 0 {
			return int(n)
		}
	}
	return 0
}
