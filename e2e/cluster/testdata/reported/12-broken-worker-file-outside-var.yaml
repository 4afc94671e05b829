# Source: https://github.com/siderolabs/talos/issues/5147
# Effect: Talos cannot create a file at this path, so the node fails to finish booting at its next restart.
machine:
  files:
    - content: ""
      permissions: 0o666
      path: /data/web/.keep
      op: create
