package compare

// Observer is what shows a rollout that the change of a key has worked. Failing controllers count for every key.
type Observer string

// The observers. observerChecks says what each one checks.
const (
	ObserveKernelParams Observer = "kernel parameters"
	ObserveStaticPods   Observer = "static pods"
	ObserveNodeObject   Observer = "Node object"
	ObserveAddresses    Observer = "addresses"
	ObserveTraffic      Observer = "traffic"
	ObserveVolumes      Observer = "volumes"
	ObserveKubelet      Observer = "kubelet"
	ObservePull         Observer = "image pull"
	ObserveResolver     Observer = "resolver"
	ObserveServices     Observer = "services"
	ObserveBoot         Observer = "boot"
	ObserveManifests    Observer = "manifests"
	ObservePending      Observer = "pending"
	NotVerified         Observer = "not verified"
)

// ObserverCheck says what a rollout checks for an observer.
type ObserverCheck struct {
	Observer Observer
	Checks   string
}

var observerChecks = []ObserverCheck{
	{ObserveKernelParams, "`KernelParamStatus` has each value, and the kernel still has each switch below `net`."},
	{ObserveStaticPods, "Each changed static pod is replaced and ready."},
	{ObserveNodeObject, "The Node has the labels and taints."},
	{ObserveAddresses, "Each new address is assigned. The node accepts new connections and stays Ready."},
	{ObserveTraffic, "Other nodes still get full-size packets through on new connections, and this host still reaches the NodePorts and host ports in use."},
	{ObserveVolumes, "No new or changed volume has failed, and a new user volume becomes ready."},
	{ObserveKubelet, "The kubelet is healthy, and the API server still reaches its API."},
	{ObservePull, "The node pulls an image from each registry that it could pull from before."},
	{ObserveResolver, "The node's resolver still answers, and images can still be pulled."},
	{ObserveServices, "No service starts to crash."},
	{ObserveBoot, "The node boots the config, its boot tasks succeed, and it becomes ready."},
	{ObserveManifests, "The manifest step applies the objects."},
	{ObservePending, "The key stays pending until its effect is seen."},
	{NotVerified, "Only a failing Talos controller would reveal a mistake."},
}

func pathsByObserver(keys []Key, verdicts []verdict) map[Observer][]string {
	paths := map[Observer][]string{}
	for i, v := range verdicts {
		for _, observer := range v.observers {
			paths[observer] = append(paths[observer], keys[i].Path)
		}
	}
	return paths
}
