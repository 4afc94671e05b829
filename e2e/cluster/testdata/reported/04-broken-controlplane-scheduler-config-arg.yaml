# Source: https://github.com/siderolabs/talos/issues/9091
# Effect: Talos refuses this argument when it builds the static pod, so there is no scheduler, at the latest after a restart, and new pods stay Pending.
apiVersion: v1alpha1
kind: KubeSchedulerConfig
extraArgs:
  config: /var/lib/scheduler/config.yaml
