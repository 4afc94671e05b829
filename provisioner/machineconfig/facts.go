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
	Subnets     subnets
	Links       links
	plugin      plugin
	late        late
	newKeys     []newKey
	// These are not from the config: see Config.RunningAs, Config.RunningOn and Config.RunningWith.
	ObservedHostname, ObservedVersion string
	Hardware                          effective.Hardware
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

// UnattendedKind is the kind of the document that takes the place of machine.install.
const UnattendedKind = "UnattendedInstallConfig"

// readers read values from each kind of document. New versions of Talos move parts of the v1alpha1
// document into their own kinds.
var readers = map[string]func(*facts, *yaml.Node){
	MainKind:            (*facts).readV1Alpha1,
	"HostnameConfig":    func(f *facts, d *yaml.Node) { setText(&f.hostname, Scalar(d, "hostname")) },
	"KubeletConfig":     func(f *facts, d *yaml.Node) { setText(&f.kubernetes, versionOfImage(Scalar(d, "image"))) },
	"KubeClusterConfig": (*facts).readKubeCluster,
	"KubeNetworkConfig": func(f *facts, d *yaml.Node) { f.Subnets.read(d) },
	"RAIDArrayConfig":   (*facts).readArray,
	UnattendedKind:      (*facts).readUnattended,
}

func factsOf(documents []Document) facts {
	f := facts{images: Tree(documents).componentImages()}
	for _, d := range documents {
		f.kinds = append(f.kinds, d.Kind)
		f.Links.read(d.Kind, d.Root)
		f.plugin.read(d.Kind, d.Root)
		f.late.read(d.Kind, d.Root)
		f.newKeys = append(f.newKeys, newKeysIn(d.Kind, d.Root)...)
		if read := readers[d.Kind]; read != nil {
			read(&f, d.Root)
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
	setText(&f.machineType, Scalar(d, "machine", "type"))
	setText(&f.hostname, Scalar(d, "machine", "network", "hostname"))
	setText(&f.kubernetes, versionOfImage(Scalar(d, "machine", "kubelet", "image")))
	setText(&f.endpoint, Scalar(d, "cluster", "controlPlane", "endpoint"))
	setText(&f.machineCA, Scalar(d, "machine", "ca", "crt"))
	f.Subnets.read(Find(d, "cluster", "network"))
	install := Find(d, "machine", "install")
	if install == nil || install.Kind != yaml.MappingNode || len(install.Content) == 0 {
		return
	}
	f.install.bothForms = f.install.Given
	f.install.Given = true
	f.install.Disk = Scalar(install, "disk")
	f.install.Image = Scalar(install, "image")
	f.install.Wipe = IsTrue(Scalar(install, "wipe"))
	f.install.UKICmdline = IsTrue(Scalar(install, "grubUseUKICmdline"))
	if args := Find(install, "extraKernelArgs"); args != nil {
		for _, arg := range args.Content {
			f.install.ExtraArgs = append(f.install.ExtraArgs, arg.Value)
		}
	}
	if selector := Find(install, "diskSelector"); selector != nil && selector.Kind == yaml.MappingNode && len(selector.Content) > 0 {
		f.install.selectorNode = selector
		f.install.Selector = map[string]string{}
		for i := 0; i+1 < len(selector.Content); i += 2 {
			f.install.Selector[selector.Content[i].Value] = selector.Content[i+1].Value
		}
	}
}

func (f *facts) readKubeCluster(d *yaml.Node) {
	setText(&f.endpoint, Scalar(d, "endpoint"))
}

// readUnattended reads the document that replaces machine.install since Talos 1.14.
func (f *facts) readUnattended(d *yaml.Node) {
	f.install.bothForms = f.install.Given
	f.install.Given = true
	f.install.Image = Scalar(d, "installer", "image")
	f.install.Match = strings.TrimSpace(Scalar(d, "provisioning", "diskSelector", "match"))
	wipe := Scalar(d, "provisioning", "wipe")
	f.install.Wipe = wipe == "" || IsTrue(wipe) // this document wipes by default
}

// IsTrue parses a boolean like Talos, which also accepts the words of YAML 1.1.
func IsTrue(value string) bool {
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
