apiVersion: apps/v1
kind: Deployment
metadata:
  name: provision
spec:
  replicas: 1
  # Two pods must never use the same state or the same port.
  strategy: {type: Recreate}
  template:
    metadata:
      annotations: {kubectl.kubernetes.io/default-container: provision}
    spec:
      serviceAccountName: provision
      automountServiceAccountToken: false
      enableServiceLinks: false
      # DHCP broadcasts require host networking.
      # NetworkPolicies do not apply to this pod, but the node's firewall does.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      # Label the nodes that are connected to the provisioning network, except those that provision
      # installs.
      nodeSelector: {talos-provision.org/boot-plane: "true"}
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
      # On shutdown, the daemon first completes any power cycles in progress.
      terminationGracePeriodSeconds: 900
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: provision
          image: talos-provision
          args: [serve, --log-level, info]
          # The BMC passwords, under the names in the inventory's bmc.passwordEnv, and SOPS_AGE_KEY.
          envFrom:
            - secretRef: {name: provision-bmc}
          ports:
            - {name: dhcp, containerPort: 67, hostPort: 67, protocol: UDP}
            - {name: tftp, containerPort: 69, hostPort: 69, protocol: UDP}
            - {name: http, containerPort: 8080, hostPort: 8080, protocol: TCP}
          securityContext:
            readOnlyRootFilesystem: true
            # The two capabilities are file capabilities, which a non-root process gets only with
            # this setting. The image contains nothing else that could gain privileges.
            allowPrivilegeEscalation: true
            capabilities:
              drop: [ALL]
              add: [NET_BIND_SERVICE, NET_RAW]
          startupProbe:
            exec: {command: [/usr/bin/provision, healthz]}
            periodSeconds: 5
            failureThreshold: 60
            timeoutSeconds: 10
          livenessProbe:
            exec: {command: [/usr/bin/provision, healthz]}
            periodSeconds: 30
            failureThreshold: 3
            timeoutSeconds: 10
          readinessProbe:
            exec: {command: [/usr/bin/provision, healthz, --ready]}
            periodSeconds: 15
            timeoutSeconds: 10
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 1Gi}
          volumeMounts:
            - {name: config, mountPath: /etc/provision, readOnly: true}
            - {name: git, mountPath: /run/secrets/git, readOnly: true}
            - {name: state, mountPath: /var/lib/provision}
            - {name: cache, mountPath: /var/cache/provision}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: config, configMap: {name: provision-config}}
        - {name: git, secret: {secretName: provision-git, optional: true, defaultMode: 0440}}
        - {name: state, persistentVolumeClaim: {claimName: provision-state}}
        - {name: cache, persistentVolumeClaim: {claimName: provision-cache}}
        - {name: tmp, emptyDir: {sizeLimit: 64Mi}}
