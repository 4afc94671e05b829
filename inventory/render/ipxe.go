package render

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/commandline"
)

// Script describes an iPXE script.
type Script struct {
	// Nodes are all nodes of the inventory. If two of them share a serial, it identifies neither,
	// even if only one is selected.
	Nodes []inventory.Node
	// Selected says which nodes the script may boot. nil means all.
	Selected func(inventory.Node) bool
	// AssetsURL is the Image Factory or a mirror for the machines: http://host[:port][/path]. The
	// files are at image/SCHEMATIC/VERSION/FILE below it.
	AssetsURL string
	// Source is named in the first comment, such as the inventory's folder.
	Source string
}

// IPXE writes the boot script for the selected nodes. These machines boot their own disk: unknown
// ones, those that match two nodes, and nodes that are not marked install: true. Nodes that are
// marked, but that the script cannot boot, are returned as problems, and also boot their own disk.
// The error is about AssetsURL.
func IPXE(s Script) (string, []Problem, error) {
	base, err := assetsBase(s.AssetsURL)
	if err != nil {
		return "", nil, err
	}
	w := &scriptWriter{base: base, labels: map[string]bool{}}
	recognise := newRecogniser(s.Nodes)
	var entries []entry
	for _, n := range s.Nodes {
		if s.Selected != nil && !s.Selected(n) {
			continue
		}
		e := entry{node: n, label: w.label(n), recognition: recognise.recognise(n)}
		if n.Install && !e.known() {
			w.problem(n, unknowable(n))
		}
		if e.known() {
			entries = append(entries, e)
		}
	}
	w.head(s.Source, entries)
	w.tables(entries)
	for _, e := range entries {
		w.section(e)
	}
	w.text.WriteString(tail)
	return w.text.String(), w.problems, nil
}

// assetsBase checks the URL to which file names are appended.
func assetsBase(text string) (string, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "":
		return "", fmt.Errorf("assets URL %q is not http://HOST or https://HOST: specify the Image Factory or a mirror of it", text)
	case u.User != nil || u.RawQuery != "" || u.Fragment != "" || !plain.MatchString(strings.ReplaceAll(strings.ReplaceAll(text, "[", ""), "]", "")):
		return "", fmt.Errorf("assets URL %q has characters that are not allowed in an iPXE script: specify scheme, host, port and a plain path", u.Redacted())
	}
	return strings.TrimRight(text, "/"), nil
}

func unknowable(n inventory.Node) string {
	const ask = "`provision inventory discover` reads them from its BMC"
	switch {
	case n.BoardSerial != "":
		return fmt.Sprintf("another node has its boardSerial %s: fix one of them", n.BoardSerial)
	case n.Serial != "":
		return fmt.Sprintf("other nodes share its serial %s and it has no boardSerial, uuid or mac of its own; %s", n.Serial, ask)
	}
	return "it has no serial, boardSerial, uuid or mac to identify it; " + ask
}

// entry is a node that the script can recognise.
type entry struct {
	node  inventory.Node
	label string
	recognition
}

// scriptWriter collects the script and its problems.
type scriptWriter struct {
	text     strings.Builder
	base     string
	labels   map[string]bool
	problems []Problem
}

func (w *scriptWriter) line(format string, args ...any) {
	fmt.Fprintf(&w.text, format+"\n", args...)
}

func (w *scriptWriter) problem(n inventory.Node, message string) {
	w.problems = append(w.problems, Problem{Node: n.ID(), File: n.File, Message: message})
}

// label returns the label of a node, made from its cluster and name. It never contains a serial,
// because a label ends at the first space, and a serial may contain anything.
func (w *scriptWriter) label(n inventory.Node) string {
	safe := strings.Map(func(c rune) rune {
		if c >= '0' && c <= '9' || c >= 'A' && c <= 'Z' || c >= 'a' && c <= 'z' || c == '-' || c == '.' {
			return c
		}
		return '_'
	}, n.ID())
	label := "node_" + safe
	for i := 2; w.labels[label]; i++ {
		label = fmt.Sprintf("node_%s_%d", safe, i)
	}
	w.labels[label] = true
	return label
}

// head clears the settings of an earlier script, because they stay.
func (w *scriptWriter) head(source string, entries []entry) {
	install := 0
	for _, e := range entries {
		if e.node.Install {
			install++
		}
	}
	w.line("#!ipxe")
	w.line("# Written by `provision inventory render --format ipxe` from %s: do not edit.", comment(source))
	w.line("# Nodes: %d, of which %d are marked install: true. Every other machine boots its local disk.", len(entries), install)
	w.line("set by-board none")
	w.line("set by-serial none")
	w.line("set by-other none")
	w.line("set attempt:int32 0")
	w.line("")
}

// tables find the node by what the machine shows. If the board belongs to one node and another
// value to another, the machine is neither (I1).
func (w *scriptWriter) tables(entries []entry) {
	w.line("# Board serials")
	for _, e := range entries {
		for _, t := range e.byBoard {
			w.line("%s && set by-board %s ||", t, e.label)
		}
	}
	w.line("# Serials of nodes whose board serial is not known, if no other node shares them")
	for _, e := range entries {
		for _, t := range e.bySerial {
			w.line("%s && set by-serial %s ||", t, e.label)
		}
	}
	w.line("# UUIDs or MACs of nodes that no serial identifies")
	for _, e := range entries {
		for _, row := range e.byOther {
			w.line("%s && set by-other %s ||", joined(row, " && "), e.label)
		}
	}
	w.text.WriteString(decision)
}

// decision jumps to the node if all tables agree on it.
const decision = `
iseq ${by-board} none && set by-board ${by-serial} ||
iseq ${by-board} none && set by-board ${by-other} ||
iseq ${by-serial} none && set by-serial ${by-board} ||
iseq ${by-other} none && set by-other ${by-board} ||
iseq ${by-board} none && goto unknown ||
iseq ${by-board} ${by-serial} || goto conflict
iseq ${by-board} ${by-other} || goto conflict
goto ${by-board}

`

func joined(row []test, separator string) string {
	texts := make([]string, len(row))
	for i, t := range row {
		texts[i] = t.String()
	}
	return strings.Join(texts, separator)
}

// section writes the commands for one node.
func (w *scriptWriter) section(e entry) {
	n := e.node
	w.line("# %s, %s", comment(n.ID()), comment(n.File))
	w.line(":%s", e.label)
	if !n.Install {
		w.line("echo provision: %s is not marked install: true", e.label)
		w.line("goto local")
		w.line("")
		return
	}
	args, before, err := argsOf(n)
	if err == nil {
		err = bootable(n)
	}
	if err != nil {
		w.problem(n, err.Error())
		w.line("echo provision: %s cannot be booted from the network", e.label)
		w.line("goto local")
		w.line("")
		return
	}
	if len(e.uuids) > 0 {
		w.line("%s || goto conflict", joined(e.uuids, " || "))
	}
	for _, command := range before {
		w.line("%s", command)
	}
	folder := fmt.Sprintf("%s/image/%s/%s", w.base, n.SchematicID, n.TalosVersion)
	w.line("echo provision: %s boots Talos %s", e.label, n.TalosVersion)
	w.line("imgfree")
	w.line("kernel %s/kernel-%s %s || goto failed", folder, n.Arch, args)
	w.line("initrd --name %s %s/initramfs-%s.xz || goto failed", commandline.Initramfs, folder, n.Arch)
	w.line("boot || goto failed")
	w.line("goto failed")
	w.line("")
}

// bootable checks the values that become part of a URL.
func bootable(n inventory.Node) error {
	if n.SecureBoot {
		return errors.New("secureBoot needs the signed image by UEFI HTTP boot, but this script boots unsigned images: install it with `provision`")
	}
	for _, part := range []struct{ name, value string }{
		{"schematicID", n.SchematicID}, {"talosVersion", n.TalosVersion}, {"arch", n.Arch},
	} {
		switch {
		case part.value == "":
			return fmt.Errorf("%s is not set: set it", part.name)
		case !plain.MatchString(part.value) || strings.Contains(part.value, "/"):
			return fmt.Errorf("%s %q cannot be part of a URL: fix it", part.name, part.value)
		}
	}
	return nil
}

// tail is the end of every script. On UEFI, the firmware only tries the next boot entry after an
// exit with an error (netboot.xyz#1276). Some BIOSes hang after an exit, so iPXE boots the first
// disk itself there (sidero#1205).
const tail = `# Downloads start over: iPXE does not resume them.
:failed
iseq ${attempt} 10 && goto local ||
inc attempt
echo provision: failed, retry ${attempt} of 10
sleep 5
goto ${by-board}

:conflict
echo provision: this machine is claimed by two nodes, or its UUID is not the node's: fix the inventory
goto local

:unknown
echo provision: no node has this machine's serial or board serial

:local
iseq ${platform} pcbios && sanboot --no-describe --drive 0x80 ||
exit 1
`
