package isolation_test

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/isolation"
)

const (
	fileOfA1 = "a/a1.yaml"
	textOfA1 = "serial: SA1\nbmc: {address: 10.9.0.1}\n"
	brokenA1 = textOfA1 + "kernelArgs: [\n"
)

type files = map[string]string

var soundFiles = files{
	"_defaults.yaml":   "bmc: {username: admin, passwordEnv: P}\nnetmask: 24\n",
	fileOfA1:           textOfA1,
	"a/a2.yaml":        "serial: SA2\nbmc: {address: 10.9.0.2}\n",
	"b/_defaults.yaml": "vip: 10.0.1.10\n",
	"b/b1.yaml":        "serial: SB1\nboardSerial: BB1\nmac: 0c:c4:7a:00:00:01\nip: 10.0.1.1\nbmc: {address: 10.9.1.1}\n",
	"b/b2.yaml":        "uuid: 4c4c4544-0042-4310-8031-b2c04f333334\n",
}

func load(t *testing.T, edits files) isolation.Inventory {
	t.Helper()

	all := maps.Clone(soundFiles)
	maps.Copy(all, edits)

	folder := t.TempDir()
	for name, text := range all {
		path := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	tree, findings, err := inventory.Load(folder)
	if err != nil {
		t.Fatal(err)
	}

	return isolation.Inventory{Folder: folder, Nodes: tree.Nodes, Findings: findings}
}

// allowed has the names of the nodes for which each need is met.
type allowed struct{ Machines, Running, Clusters string }

func findAllowed(i isolation.Inventory) allowed {
	namesFor := func(need isolation.Need) string {
		var names []string
		for _, n := range i.Nodes {
			if i.Allows(need, []inventory.Node{n}) {
				names = append(names, n.Name)
			}
		}

		return strings.Join(names, " ")
	}

	return allowed{namesFor(isolation.Machines), namesFor(isolation.Running), namesFor(isolation.Clusters)}
}

func TestI1AnErrorStopsOnlyTheWorkThatItMayConcern(t *testing.T) {
	t.Parallel()

	const everyNode, b = "a1 a2 b1 b2", "b1 b2"
	var (
		nothing        = allowed{}
		allButA        = allowed{everyNode, b, b}
		allButA1       = allowed{"a2 b1 b2", b, b}
		neitherA1NorB1 = allowed{Machines: "a2 b2"}
	)

	for name, c := range map[string]struct {
		edits files
		want  allowed
	}{
		"a Talos that is too new":    {files{fileOfA1: textOfA1 + "talosVersion: v1.17.0\n"}, allowed{everyNode, everyNode, b}},
		"a malformed version":        {files{"a/_defaults.yaml": "talosVersion: new\n"}, allButA},
		"a misspelt version key":     {files{fileOfA1: textOfA1 + "talosVerson: v1.14.1\n"}, allButA},
		"patches that are no list":   {files{fileOfA1: textOfA1 + "configPatches: p.yaml\n"}, allButA},
		"a kernel argument":          {files{fileOfA1: textOfA1 + "kernelArgs: siderolink.api=x\n"}, allButA},
		"a gateway in another net":   {files{fileOfA1: textOfA1 + "ip: 10.0.0.1\ngateway: 10.5.0.1\n"}, allButA},
		"an unknown key of a bond":   {files{fileOfA1: textOfA1 + "bond: {speed: 10}\n"}, allButA},
		"a missing schematic file":   {files{fileOfA1: textOfA1 + "schematic: _s.yaml\n"}, allButA},
		"a broken schematic file":    {files{fileOfA1: textOfA1 + "schematic: _s.yaml\n", "a/_s.yaml": "[\n"}, allButA},
		"a version that all inherit": {files{"_defaults.yaml": soundFiles["_defaults.yaml"] + "talosVersion: new\n"}, allowed{Machines: everyNode}},

		"a misspelt serial":            {files{fileOfA1: "serail: SA1\n"}, allButA1},
		"a misspelt neverOff":          {files{fileOfA1: "bmc: {address: 10.9.0.1, neverOf: true}\n"}, allButA1},
		"neverOff outside of bmc":      {files{fileOfA1: textOfA1 + "neverOff: true\n"}, allButA1},
		"neverOff in another section":  {files{fileOfA1: textOfA1 + "bond: {neverOff: true}\n"}, allButA1},
		"neverOff that is no flag":     {files{fileOfA1: "bmc: {address: 10.9.0.1, neverOff: sure}\n"}, allButA1},
		"two passwords":                {files{fileOfA1: "bmc: {address: 10.9.0.1, passwordFile: p}\n"}, allButA1},
		"a key that resembles none":    {files{fileOfA1: textOfA1 + "idrac: x\n"}, allButA1},
		"labels that cannot be read":   {files{fileOfA1: textOfA1 + "labels: [a]\n"}, allButA1},
		"an outlet that is unchecked":  {files{fileOfA1: "power: {driver: apc}\ntalosVerson: v1.14.1\n"}, allButA1},
		"broken YAML":                  {files{fileOfA1: brokenA1}, allButA1},
		"broken YAML with a comment":   {files{fileOfA1: brokenA1 + "# replaces SB1\n"}, allButA1},
		"broken YAML with its cluster": {files{fileOfA1: brokenA1 + "cluster: a\n"}, allButA1},
		"a board of a shared chassis":  {files{fileOfA1: "serial: SA2\nbmc: {address: 10.9.0.1}\nx: [\n"}, allButA1},
		"broken defaults of a cluster": {files{"a/_defaults.yaml": "[\n"}, allowed{b, b, b}},
		"a duplicate in one cluster":   {files{fileOfA1: "bmc: {address: 10.9.0.2}\n"}, allowed{b, b, b}},

		"the BMC of another node":       {files{fileOfA1: "bmc: {address: 10.9.1.1}\ntalosVerson: v1.14.1\n"}, neitherA1NorB1},
		"the ip of another node":        {files{fileOfA1: "ip: 10.0.1.1\n"}, neitherA1NorB1},
		"the board of another node":     {files{fileOfA1: "serial: BB1\n"}, neitherA1NorB1},
		"a misspelt key with a serial":  {files{fileOfA1: "serail: sb1\n"}, neitherA1NorB1},
		"broken YAML with a serial":     {files{fileOfA1: "serial:SB1\nx: [\n"}, neitherA1NorB1},
		"broken YAML with a MAC":        {files{fileOfA1: "macs: [0C-C4-7A-00-00-01\n"}, neitherA1NorB1},
		"broken YAML with a BMC":        {files{fileOfA1: "bmc: {address: 'https://10.9.1.1:443'\n"}, neitherA1NorB1},
		"broken YAML with an ip":        {files{fileOfA1: "ip: 10.0.1.1/24\nx: [\n"}, neitherA1NorB1},
		"broken YAML with a UUID":       {files{fileOfA1: "uuid: 44454C4C-4200-1043-8031-B2C04F333334\nx: [\n"}, allowed{Machines: "a2 b1"}},
		"an ip that is a cluster's vip": {files{fileOfA1: "ip: 10.0.1.10\n"}, allowed{Machines: "a2"}},
		"the vip of a later cluster":    {files{"a/_defaults.yaml": "vip: 10.0.1.10\n"}, nothing},

		"broken defaults of all":           {files{"_defaults.yaml": "[\n"}, nothing},
		"broken YAML with another cluster": {files{fileOfA1: brokenA1 + " cluster: b\n"}, nothing},
		"a misspelt cluster key":           {files{fileOfA1: textOfA1 + "clustr: c\n"}, nothing},
		"a broken file without a cluster":  {files{"n1.yaml": "[\n"}, nothing},
		"two defaults files":               {files{"a/_defaults.yaml": "", "a/_defaults.yml": ""}, nothing},
		"a file that is no text":           {files{fileOfA1: "serial: \xff\xfd\n"}, nothing},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			i := load(t, c.edits)
			if i.Allows(isolation.Everything, i.Nodes[:1]) {
				t.Errorf("work on the whole inventory is allowed with:\n%s", i.Findings)
			}
			if diff := cmp.Diff(c.want, findAllowed(i)); diff != "" {
				t.Errorf("allowed nodes (-want +got):\n%s\n%s", diff, i.Findings)
			}
		})
	}
}

func TestASoundInventoryAllowsEverything(t *testing.T) {
	t.Parallel()

	if i := load(t, nil); !i.Allows(isolation.Everything, nil) {
		t.Errorf("refused:\n%s", i.Findings)
	}
}

func TestI14AFolderThatIsNotReadStopsAllWork(t *testing.T) {
	t.Parallel()

	i := load(t, nil)
	if err := os.Symlink("../b", filepath.Join(i.Folder, "a", "rack")); err != nil {
		t.Fatal(err)
	}

	var err error
	if _, i.Findings, err = inventory.Load(i.Folder); err != nil {
		t.Fatal(err)
	}

	if got := findAllowed(i); got != (allowed{}) {
		t.Errorf("allowed: %+v", got)
	}
}
