# Source: https://github.com/onedr0p/home-ops/pull/11439
# Effect: The kubelet drops images that went unused for a week and retries crashed containers at least once a minute.
apiVersion: v1alpha1
kind: KubeletConfig
config:
  imageMaximumGCAge: 168h
  crashLoopBackOff:
    maxContainerRestartPeriod: 60s
  # The kubelet of the lab does not start without this gate.
  featureGates:
    KubeletCrashLoopBackOffMax: true
