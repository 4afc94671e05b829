# What the machine config of a container needs in the lab.
apiVersion: v1alpha1
kind: TimeSyncConfig
enabled: false
---
apiVersion: v1alpha1
kind: KubeletConfig
config:
  # A node has no cgroup controllers, and no privileges on the host.
  cgroupsPerQOS: false
  enforceNodeAllocatable: [none]
  featureGates:
    KubeletInUserNamespace: true
---
apiVersion: v1alpha1
kind: DiscoveryServiceConfig
name: default
$patch: delete
---
apiVersion: v1alpha1
kind: RegistryMirrorConfig
name: '*'
endpoints:
- url: http://10.40.0.1:5000
skipFallback: true
