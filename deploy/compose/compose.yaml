# Runs provision in a container on a single host. See docs/install.md.
# config/ holds provision.yaml and nodes/. secrets.env holds the BMC passwords.
name: provision
services:
  provision:
    image: ${PROVISION_IMAGE:-talos-provision:latest}
    command: [serve, --log-level, info]
    # DHCP broadcasts require host networking.
    network_mode: host
    user: "65532:65532"
    read_only: true
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE, NET_RAW]
    # Do not set no-new-privileges: a non-root process would lose these two capabilities. The image
    # contains nothing else that could gain privileges.
    # Without raw, Compose takes a $ in a password for a variable.
    env_file: [{path: secrets.env, format: raw}]
    volumes:
      - {type: bind, source: ./config, target: /etc/provision, read_only: true, bind: {create_host_path: false}}
      - {type: volume, source: state, target: /var/lib/provision}
      - {type: volume, source: cache, target: /var/cache/provision}
    tmpfs: ["/tmp:size=64m,mode=1777"]
    healthcheck:
      test: [CMD, /usr/bin/provision, healthz]
      interval: 30s
      timeout: 10s
      retries: 3
      start_period: 30s
    # On shutdown, the daemon first completes any power cycles in progress.
    stop_grace_period: 15m
    # With unless-stopped, a container that was sent SIGHUP stays down after the host reboots.
    restart: always
    ulimits:
      nofile: {soft: 65536, hard: 65536}
    logging:
      driver: json-file
      options: {max-size: 20m, max-file: "5"}
volumes:
  state: {}
  cache: {}
