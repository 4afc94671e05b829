apiVersion: v1alpha1
kind: KubeAPIServerConfig
certExtraSANs: [k8s.example.com]
