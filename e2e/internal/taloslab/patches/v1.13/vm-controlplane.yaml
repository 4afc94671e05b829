# A VM would take minutes to pull these programs, so their images only link to its root disk. On an emulated CPU, a
# leader can miss the renewal of its Lease. The other settings save CPU time.
cluster:
  apiServer:
    auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}
    env: {GOGC: "400"}
    extraVolumes: [{hostPath: /usr/lib/kubernetes, mountPath: /usr/lib/kubernetes, readonly: true}]
  controllerManager:
    env: {GOGC: "400"}
    extraArgs: {leader-elect: "false"}
    extraVolumes: [{hostPath: /usr/lib/kubernetes, mountPath: /usr/lib/kubernetes, readonly: true}]
  scheduler:
    extraArgs: {leader-elect: "false"}
    extraVolumes: [{hostPath: /usr/lib/kubernetes, mountPath: /usr/lib/kubernetes, readonly: true}]
