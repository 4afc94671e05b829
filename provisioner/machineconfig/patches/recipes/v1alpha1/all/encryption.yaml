machine:
  systemDiskEncryption:
    state:
      provider: luks2
      keys:
        - {slot: 0, nodeID: {}}
    ephemeral:
      provider: luks2
      keys:
        - {slot: 0, nodeID: {}}
