# Source: https://github.com/sergelogvinov/terraform-talos/blob/5b10f44d993b2b57fb4046f458a1447fd87191c6/proxmox/templates/controlplane.yaml.tpl
# Effect: Listening sockets on the control planes may queue more waiting connections.
apiVersion: v1alpha1
kind: SysctlConfig
params:
  net.core.somaxconn: "65535"
