apiVersion: v1alpha1
kind: KubeNodeConfig
taints:
  example.com/dedicated: storage:NoSchedule
