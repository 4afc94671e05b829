apiVersion: apps/v1
kind: Deployment
metadata:
  name: provision
spec:
  replicas: 2
  # Both pods need the same ports, so they run on different nodes and are replaced one at a time.
  strategy:
    $patch: replace
    type: RollingUpdate
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  template:
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app.kubernetes.io/name: provision}}
      containers:
        - name: provision
          envFrom:
            - secretRef: {name: provision-bmc}
            # This Secret holds PROVISION_ETCD_USERNAME and PROVISION_ETCD_PASSWORD, if etcd
            # requires them.
            - secretRef: {name: provision-etcd-account, optional: true}
          # The standby must count as ready too. Otherwise it would block every rolling update.
          readinessProbe:
            exec: {command: [/usr/bin/provision, healthz]}
          volumeMounts:
            - {name: etcd, mountPath: /run/secrets/etcd, readOnly: true}
      volumes:
        - {name: etcd, secret: {secretName: provision-etcd, defaultMode: 0440}}
        # Without backup.s3, it also holds the etcd snapshots. The pod is evicted if they exceed the limit.
        - {name: state, persistentVolumeClaim: null, emptyDir: {sizeLimit: 20Gi}}
        - {name: cache, persistentVolumeClaim: null, emptyDir: {sizeLimit: 20Gi}}
