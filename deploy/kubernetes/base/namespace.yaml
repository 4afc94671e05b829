apiVersion: v1
kind: Namespace
metadata:
  name: provision
  labels:
    # A boot service needs the host's network, and only this level allows that.
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
