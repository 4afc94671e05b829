# What the machine config of a VM needs in the lab.
apiVersion: v1alpha1
kind: TimeSyncConfig
enabled: false
---
apiVersion: v1alpha1
kind: SysctlConfig
params:
  # The kubelet requires it, and Talos' own kernel has it built in.
  kernel.panic_on_oops: "1"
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
- url: http://10.40.0.1:5001
skipFallback: true
