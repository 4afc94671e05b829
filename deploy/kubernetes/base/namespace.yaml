apiVersion: v1
kind: Namespace
metadata:
  name: provision
  labels:
    # The boot services need hostNetwork, which only this Pod Security level allows.
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
