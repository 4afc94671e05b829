# Source: https://github.com/siderolabs/docs/issues/758
# Effect: The merge lists kube-system twice among the exempt namespaces, so kube-apiserver exits at start.
apiVersion: v1alpha1
kind: KubeAdmissionControlConfig
name: PodSecurity
configuration:
  apiVersion: pod-security.admission.config.k8s.io/v1alpha1
  kind: PodSecurityConfiguration
  exemptions:
    namespaces:
      - kube-system
      - monitoring
