customization:
  systemExtensions:
    officialExtensions:
      - siderolabs/iscsi-tools
