# The lab has no Services, and so no use for CoreDNS.
apiVersion: v1alpha1
kind: KubeCoreDNSConfig
enabled: false
