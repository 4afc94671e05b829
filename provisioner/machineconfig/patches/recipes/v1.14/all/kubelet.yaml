apiVersion: v1alpha1
kind: KubeletConfig
extraArgs:
  v: "2"
config:
  maxPods: 200
