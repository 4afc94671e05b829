machine:
  kubelet:
    extraArgs:
      v: "2"
    extraConfig:
      maxPods: 200
