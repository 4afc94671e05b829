package patches

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

const installKind = "UnattendedInstallConfig"

func installMoves() []Move {
	var as Conversion
	match := []string{"provisioning", "diskSelector", "match"}
	return all(move("image", defaulted(), "installer", "image"), move("disk", Conversion{rewrite: matchDisk}, match...),
		move("diskSelector", Conversion{rewrite: matchSelector}, match...), move("wipe", defaulted(), "provisioning", "wipe"),
		move("grubUseUKICmdline", literal("true", "")), move("legacyBIOSSupport", literal("false", "")), move("bootloader", as))
}

func quoted(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

func matchDisk(v *mover, t trail) bool {
	value, _ := t.last().value()
	overrules := func(selector trail) bool { // in another branch of a template, it does not
		around := selector.last().scope
		return !v.isDeletion(selector.last()) && len(around.shared(t.last().scope)) == len(around)
	}
	if unquoted(value) == "" || slices.ContainsFunc(v.find(t[len(t)-2], "diskSelector"), overrules) {
		drop(t.last()) // the selector has priority
		return false
	}
	disk := unquoted(value)
	match := canonical.DiskAt(path.Clean(disk))
	if _, printed := v.pipeline(disk); printed {
		match = v.unquoteActions(canonical.DiskAtEitherPath(disk), mapping(plain(value)))
	}
	t.last().setValue(quoted(match))
	return true
}

// matchSelector writes the expression into which Talos turns a selector.
func matchSelector(v *mover, t trail) bool {
	selector := cmp.Or(v.options.DiskSelector, t.last().parse())
	if selector == nil {
		return false
	}
	root := mapping()
	put(root, []string{"machine", "install", "diskSelector"}, clone(selector))
	config, err := configloader.NewFromBytes([]byte(encode(root)))
	if err != nil {
		return false
	}
	match, err := config.Machine().Install().DiskMatchExpression()
	if err != nil || match == nil {
		return false
	}
	for _, l := range t.last().body {
		if _, comment := (&entry{rest: l.text}).value(); comment != "" {
			t.last().above = append(t.last().above, line{text: strings.Repeat(" ", t.last().indent) + strings.TrimSpace(comment)})
		}
	}
	oneLine := strings.ReplaceAll(match.String(), "\n", " ")
	t.last().setValue(quoted(v.unquoteActions(oneLine, selector)))
	return true
}

// unquoteActions removes the quotes of an expression around the values that a template prints with their own.
func (v *mover) unquoteActions(expression string, selector *yaml.Node) string {
	for _, value := range selector.Content {
		pipeline, printed := v.pipeline(value.Value)
		if printed && value.Style == 0 && quotingPipeline.MatchString(pipeline) {
			expression = strings.ReplaceAll(expression, strconv.Quote(value.Value), value.Value)
		}
	}
	return expression
}

var quotingPipeline = regexp.MustCompile(`\|\s*(quote|toJson)$|^(quote|toJson|printf "%q") `)

// disableWipe writes wipe: false beside a disk, because the document wipes by default, and machine.install does not.
func (d *draft) disableWipe() {
	for _, f := range d.root.fields {
		if d.kind == installKind && f.key == "provisioning" && !slices.ContainsFunc(f.fields, func(below *field) bool { return below.key == "wipe" }) {
			f.put([]string{"wipe"}, newEntry("wipe", "false", f.scope()))
		}
	}
}
