package cluster_test

// The sources in this file are below internal/app/machined/pkg/controllers in Talos.

const (
	anyKey         = `.* PRIVATE KEY \w+`
	secretsFolder  = `file /system/secrets/kubernetes/`
	apiServerSpecs = `(APIServerConfigs|StaticPods).kubernetes (final-)?kube-apiserver`
	proxyField     = `\+(.proxyConfig\S*\.|.data.config.conf: +)`
)

// volatile has the differences that say nothing about the effect of a config.
var volatile = []pattern{
	// The config is the input.
	selectAll(`MachineConfigs.config .*`),
	// Counters of the host's kernel.
	selectAll(`(CPU|Memory)Stats.perf latest`),
	// The probe of config apply is the node's first pod, for which the CNI makes its bridge and a veth.
	selectAll(`(Address|Ethernet|Link|Route)Statuses.net (local/)?(cni0|veth|inet4//10\.244\.).*`),
	selectLines(`NodeAddresses.net .*|CertSANs.secrets maintenance`, `\+\S+ 10\.244\.\d+\.1(/24)?`, `-.addresses: \[\]`),
	// The lab has no IPv6. Talos 1.15 finds that out about its default name servers whenever it first asks them.
	selectLines(`DNSUpstreams.net .* (2606:4700:4700::1111|2001:4860:4860::8888)`, `-.healthy: true`, `\+.healthy: false`),
	// The kubelet does not always report the mounts of a container. StaticPods has them.
	selectLines(`StaticPodStatuses.kubernetes .*`, `[-+].containerStatuses.volumeMounts.*`),
	// Talos issues these leaves again whenever their controller runs (secrets/api.go, secrets/trustd.go).
	selectLines(`(Api|Trustd)Certificates.secrets .*`, anyKey),
}

// announcements has, for each phrase of a plan, the differences that it explains.
var announcements = map[string][]pattern{
	// Talos holds these settings in another place or spelling. What it makes of them is compared too.
	"move unchanged": {
		// v1alpha1 names a download by its URL (k8s/control_plane.go).
		selectLines(`ExtraManifestsConfigs.kubernetes .*`, `[-+].extraManifests.name: .*`),
		selectLines(`ManifestStatuses.kubernetes .*`, `[-+].manifestsApplied: 99-.*`),
		// Both fields end in encryptionconfig.yaml (k8s/internal/k8stemplates/apiserver.go).
		selectLines(`KubernetesRootSecrets.secrets k8s`, `[-+].secretboxEncryptionSecret: .*`, `[-+].etcdEncryptionConfig\b.*`),
		// The provider identity gets its own entry. The API server joins the entries of a resource
		// (k8s.io/apiserver/pkg/server/options/encryptionconfig).
		selectLines(`EtcdEncryptionConfigs.kubernetes k8s|`+secretsFolder+`kube-apiserver/encryptionconfig.yaml`,
			`\+\S+ +(resources:|- secrets|- providers:)`),
		// The flag and the field both end in the static pod's command (k8s/control_plane_final.go).
		selectLines(`ControllerManagerConfigs.kubernetes .*`,
			`-.extraArgs.node-cidr-mask-size-ipv4\b.*`, `\+.extraArgs: map\[\]`, `[-+].nodeCIDRMaskSizeIPv4: \d+`),
	},
	// The header of cri.toml names its parts, and any change of the file restarts the service (cri/service.go).
	"container runtime restarts": {
		selectAll(`service cri`),
		selectLines(`ServicePIDs.runtime cri`, `[-+].pid: \d+`),
		selectLines(`(file /etc/|EtcFileSpecs.files )cri/conf.d/cri.toml`, `[-+]\S+ ## .*customization.*`),
		selectLines(`EtcFileStatuses.files cri/conf.d/cri.toml`, `[-+].specVersion: \d+`),
	},
	// Any change of KubernetesRootSecrets issues the certificates of all three components again (secrets/kubernetes.go).
	"API server restarts": append(selectPodRestart(`kube-apiserver`),
		selectLines(`Kubernetes(DynamicCerts|Secrets).secrets .*`, anyKey),
		selectLines(secretsFolder+`kube-apiserver/(apiserver|apiserver-kubelet-client|front-proxy-client).key`, anyKey),
		selectLines(`(Secret|Config)Statuses.kubernetes static-pods`, `[-+].version: \d+`),
	),
	"controller manager and scheduler restart": append(selectPodRestart(`kube-(controller-manager|scheduler)`),
		selectLines(secretsFolder+`kube-(controller-manager|scheduler)/kubeconfig`, anyKey),
	),
	"KubeAPIServerConfig.(CA roots volume) changed": {
		selectLines(apiServerSpecs, `-.extraVolumes: \[\]`, `\+\S*\.(extraVolumes|volumeMounts|volumes)\.\S+ (/etc/ssl/certs|ca-roots|true)`),
	},
	// The file must refuse anonymous requests, as the flag did (k8s/control_plane_final.go).
	"KubeAPIServerConfig.(authentication config file) changed": {
		selectLines(apiServerSpecs, `-\S+ --anonymous-auth=false`, `\+\S+ --authentication-config=\S+`, `[-+].useAuthenticationConfig: \w+`),
		selectLines(`AuthenticationConfigs.kubernetes .*`, `\+.config.(apiVersion: \S+|kind: \w+|anonymous.enabled: false)`),
		selectLines(`file /system/config/kubernetes/kube-apiserver/authentication-config.yaml`,
			`-.content: {}`, `\+.content: (apiVersion: \S+|kind: \w+|anonymous:|  enabled: false)`),
	},
	// Each flag becomes a field with the same value, in a ConfigMap that the pods mount (k8s/internal/k8stemplates).
	"KubeProxyConfig.(config file) changed": {
		selectLines(`BootstrapManifestsConfigs.kubernetes manifests|Manifests.kubernetes 10-kube-proxy`,
			`-\S+ --cluster-cidr=10.244.0.0/16`, proxyField+`clusterCIDR: 10.244.0.0/16`,
			`-\S+ --conntrack-max-per-core=0`, proxyField+`maxPerCore: 0`,
			`-\S+ --kubeconfig=/etc/kubernetes/kubeconfig`, proxyField+`kubeconfig: /etc/kubernetes/kubeconfig`,
			`-\S+ --proxy-mode=nftables`, proxyField+`mode: nftables`,
			`-\S+ --metrics-bind-address=0.0.0.0:10249`, proxyField+`metricsBindAddress: 0.0.0.0:10249`,
			`\+\S+ --config=/var/lib/kube-proxy/config.conf`, proxyField+`(apiVersion: \S+|kind: \w+|clientConnection:|conntrack:)`,
			`-.proxyConfig: map\[\]`, `[-+].proxyConfigChecksum: \w*`,
			`\+.(apiVersion: v1|kind: ConfigMap)`, `\+.metadata\S+ (kube-proxy|node|kube-system|kube-proxy-config-\w+)`,
			`\+\S+\.(volumeMounts|volumes)\.\S+ (/var/lib/kube-proxy|config|true|kube-proxy-config-\w+)`),
	},
}

// selectPodRestart has the annotations by which Talos replaces a static pod (k8s/control_plane_static_pod.go),
// and the traces of the new container.
func selectPodRestart(name string) []pattern {
	return []pattern{
		selectLines(`StaticPods.kubernetes `+name, `[-+].metadata.annotations.talos.dev/(secrets|config|config-file)-version: \d+`),
		selectLines(`StaticPodStatuses.kubernetes kube-system/`+name+`-.*`,
			`[-+]\S*\.(lastTransitionTime|startTime|startedAt|containerID|restartCount|lastState)\b.*`),
	}
}
