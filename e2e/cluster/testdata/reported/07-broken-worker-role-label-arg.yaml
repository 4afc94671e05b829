# Source: https://github.com/devantler-tech/ksail/issues/4834
# Effect: The kubelet may not give itself this label and exits at every start, so the workers become NotReady.
apiVersion: v1alpha1
kind: KubeletConfig
extraArgs:
  node-labels: node-role.kubernetes.io/worker=
