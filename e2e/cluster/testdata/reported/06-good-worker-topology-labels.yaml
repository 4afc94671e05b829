# Source: https://github.com/kristiandrucker/terraform-proxmox-talos/blob/9dc5b5f7194bf867e9d24bca2aa28975ac7234a2/templates/worker.yaml.tpl
# Effect: The workers gain a region label and a zone label.
apiVersion: v1alpha1
kind: KubeNodeConfig
labels:
  topology.kubernetes.io/region: lab
  topology.kubernetes.io/zone: lab-a
