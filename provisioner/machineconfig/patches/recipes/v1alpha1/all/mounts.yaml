machine:
  kubelet:
    extraMounts:
      - {destination: /var/lib/longhorn, source: /var/lib/longhorn, type: bind, options: [bind, rshared, rw]}
