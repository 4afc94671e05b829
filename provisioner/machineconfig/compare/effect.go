package compare

// Effect says when the change of a key takes effect on a running node.
type Effect string

// The effects.
const (
	EffectNow          Effect = "now"          // Talos carries it out when it gets the config
	EffectPods         Effect = "pods"         // only pods that start afterwards get it
	EffectReboot       Effect = "reboot"       // Talos reads the key only while it boots
	EffectRegistration Effect = "registration" // the kubelet reads the key only when it creates its Node
	EffectManifests    Effect = "manifests"    // it changes objects in Kubernetes, which Talos creates but never updates
	EffectUpgrade      Effect = "upgrade"      // only the installer reads the key, at the next upgrade of Talos
	EffectReinstall    Effect = "reinstall"    // the key only matters to an empty disk or volume
	EffectBreaking     Effect = "breaking"     // the data, tokens or objects of the running cluster depend on the old value
)
