# What the machine config of a VM needs in the lab.
machine:
  time:
    disabled: true
  sysctls:
    # The kubelet requires it, and Talos' own kernel has it built in.
    kernel.panic_on_oops: "1"
cluster:
  discovery:
    enabled: false
---
apiVersion: v1alpha1
kind: RegistryMirrorConfig
name: '*'
endpoints:
- url: http://10.40.0.1:5001
skipFallback: true
