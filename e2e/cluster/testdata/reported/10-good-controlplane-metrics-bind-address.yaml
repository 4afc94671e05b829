# Source: https://github.com/zimmertr/TJs-Kubernetes-Service/pull/58
# Effect: The scheduler and the controller manager offer their authenticated metrics on the node address too.
apiVersion: v1alpha1
kind: KubeControllerManagerConfig
extraArgs:
  bind-address: 0.0.0.0
---
apiVersion: v1alpha1
kind: KubeSchedulerConfig
extraArgs:
  bind-address: 0.0.0.0
