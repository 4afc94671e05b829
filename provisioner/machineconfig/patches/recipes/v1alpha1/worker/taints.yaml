machine:
  kubelet:
    extraConfig:
      registerWithTaints:
        - {key: example.com/dedicated, value: storage, effect: NoSchedule}
