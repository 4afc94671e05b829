package machineconfig

import (
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/talos"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// facts are values that are read from a config. Missing and malformed values are empty.
type facts struct {
	kinds       []string
	machineType string
	hostname    string
	endpoint    string
	kubernetes  string
	images      map[talos.Component]componentImage
	machineCA   string // certificate as PEM in base64
	install     Install
	arrays      []array
	subnets     subnets
	links       links
	plugin      plugin
	late        late
	newKeys     []newKey
	// These are not from the config: see Config.RunningAs, Config.RunningOn and Config.RunningWith.
	observedHostname, observedVersion string
	hardware                          effective.Hardware
}

// Install is what a config says about the installation.
type Install struct {
	Disk         string            // machine.install.disk, a path
	Selector     map[string]string // machine.install.diskSelector by key: size, model, …; it has priority over Disk
	Match        string            // CEL expression of UnattendedInstallConfig (Talos 1.14)
	Image        string            // container image of the installer; "" leaves it to Talos
	Wipe         bool              // the disk is wiped first
	ExtraArgs    []string          // machine.install.extraKernelArgs
	UKICmdline   bool              // machine.install.grubUseUKICmdline
	Given        bool              // there is machine.install or an UnattendedInstallConfig
	selectorNode *yaml.Node
	bothForms    bool
}

const unattendedKind = "UnattendedInstallConfig"

// readers read values from each kind of document. New versions of Talos move parts of the v1alpha1
// document into their own kinds.
var readers = map[string]func(*facts, *yaml.Node){
	mainKind:            (*facts).readV1Alpha1,
	"HostnameConfig":    func(f *facts, d *yaml.Node) { setText(&f.hostname, scalar(d, "hostname")) },
	"KubeletConfig":     func(f *facts, d *yaml.Node) { setText(&f.kubernetes, versionOfImage(scalar(d, "image"))) },
	"KubeClusterConfig": (*facts).readKubeCluster,
	"KubeNetworkConfig": func(f *facts, d *yaml.Node) { f.subnets.read(d) },
	"RAIDArrayConfig":   (*facts).readArray,
	unattendedKind:      (*facts).readUnattended,
}

func factsOf(documents []document) facts {
	f := facts{images: tree(documents).componentImages()}
	for _, d := range documents {
		f.kinds = append(f.kinds, d.kind)
		f.links.read(d.kind, d.root)
		f.plugin.read(d.kind, d.root)
		f.late.read(d.kind, d.root)
		f.newKeys = append(f.newKeys, newKeysIn(d.kind, d.root)...)
		if read := readers[d.kind]; read != nil {
			read(&f, d.root)
		}
	}
	return f
}

func setText(target *string, value string) {
	if value != "" {
		*target = value
	}
}

func (f *facts) readV1Alpha1(d *yaml.Node) {
	setText(&f.machineType, scalar(d, "machine", "type"))
	setText(&f.hostname, scalar(d, "machine", "network", "hostname"))
	setText(&f.kubernetes, versionOfImage(scalar(d, "machine", "kubelet", "image")))
	setText(&f.endpoint, scalar(d, "cluster", "controlPlane", "endpoint"))
	setText(&f.machineCA, scalar(d, "machine", "ca", "crt"))
	f.subnets.read(find(d, "cluster", "network"))
	install := find(d, "machine", "install")
	if install == nil || install.Kind != yaml.MappingNode || len(install.Content) == 0 {
		return
	}
	f.install.bothForms = f.install.Given
	f.install.Given = true
	f.install.Disk = scalar(install, "disk")
	f.install.Image = scalar(install, "image")
	f.install.Wipe = isTrue(scalar(install, "wipe"))
	f.install.UKICmdline = isTrue(scalar(install, "grubUseUKICmdline"))
	if args := find(install, "extraKernelArgs"); args != nil {
		for _, arg := range args.Content {
			f.install.ExtraArgs = append(f.install.ExtraArgs, arg.Value)
		}
	}
	if selector := find(install, "diskSelector"); selector != nil && selector.Kind == yaml.MappingNode && len(selector.Content) > 0 {
		f.install.selectorNode = selector
		f.install.Selector = map[string]string{}
		for i := 0; i+1 < len(selector.Content); i += 2 {
			f.install.Selector[selector.Content[i].Value] = selector.Content[i+1].Value
		}
	}
}

func (f *facts) readKubeCluster(d *yaml.Node) {
	setText(&f.endpoint, scalar(d, "endpoint"))
}

// readUnattended reads the document that replaces machine.install since Talos 1.14.
func (f *facts) readUnattended(d *yaml.Node) {
	f.install.bothForms = f.install.Given
	f.install.Given = true
	f.install.Image = scalar(d, "installer", "image")
	f.install.Match = strings.TrimSpace(scalar(d, "provisioning", "diskSelector", "match"))
	wipe := scalar(d, "provisioning", "wipe")
	f.install.Wipe = wipe == "" || isTrue(wipe) // this document wipes by default
}

// isTrue parses a boolean like Talos, which also accepts the words of YAML 1.1.
func isTrue(value string) bool {
	switch strings.ToLower(value) {
	case "true", "yes", "on", "y":
		return true
	}
	return false
}

// versionOfImage returns the version in the tag of an image, without "v".
func versionOfImage(image string) string {
	name, _, _ := strings.Cut(image, "@")
	_, tag, tagged := strings.Cut(name[strings.LastIndexByte(name, '/')+1:], ":")
	if !tagged {
		return ""
	}
	return strings.TrimPrefix(tag, "v")
}
