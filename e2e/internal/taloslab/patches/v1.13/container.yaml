# What the machine config of a container needs in the lab.
machine:
  time:
    disabled: true
  kubelet:
    extraConfig:
      # A node has no cgroup controllers, and no privileges on the host.
      cgroupsPerQOS: false
      enforceNodeAllocatable: [none]
      featureGates:
        KubeletInUserNamespace: true
cluster:
  discovery:
    enabled: false
---
apiVersion: v1alpha1
kind: RegistryMirrorConfig
name: '*'
endpoints:
- url: http://10.40.0.1:5000
skipFallback: true
