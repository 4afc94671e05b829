# To use the Prometheus Operator, add `components: [../../components/monitoring]`. Prometheus needs
# the admin listener, with TLS and a read-only token:
#
#   admin: {listen: ":9090", certFile: /run/secrets/admin/tls.crt, keyFile: /run/secrets/admin/tls.key,
#           tokenFile: /run/secrets/admin/token, readTokenFile: /run/secrets/admin/read-token}
#
# The Secret provision-admin holds these files and ca.crt.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
namespace: provision
resources: [service.yaml, servicemonitor.yaml]
patches:
  - path: deployment.yaml
