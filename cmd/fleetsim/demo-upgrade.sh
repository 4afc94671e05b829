#!/usr/bin/env bash
# This demo upgrades a running cluster of three control planes and three workers on loopback addresses. Talos is
# upgraded by two minor versions, and Kubernetes by one. The demo needs no root, and leaves nothing running. The
# arguments are for fleetsim.
#
# If e2e/deps.sh has built kube-apiserver, the cluster has a real Kubernetes API, and a merged commit starts the
# upgrade. A daemon follows the git repository, waits for the maintenance window, and does not upgrade one of the
# workers until a check passes. Without kube-apiserver, a command starts the upgrade, and Kubernetes is left out.
set -euo pipefail
cd "$(dirname "$0")/../.."
. cmd/fleetsim/await.sh

bin=$(realpath "${BIN:-bin}")
mkdir -p "${DIR:-.demo}"
dir=$(realpath "${DIR:-.demo}")
cache=${CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/talos-provision}
from=v1.12.12 between=v1.13.9 to=v1.14.1 kubernetes_to=v1.36.3
config=$dir/provision.yaml
children=()
stop() {
  for child in "${children[@]}"; do kill "$child" 2>/dev/null || true; done
  wait "${children[@]}" 2>/dev/null || true
}
trap stop EXIT
trap 'exit 130' INT TERM

kubernetes=()
if [ -x "$cache/kube-apiserver/kube-apiserver" ] && [ -x "$cache/etcd/usr/bin/etcd" ]; then kubernetes=(--kubernetes); fi

# await_event PATTERN waits for an event that matches. It prints a dot for each second without an event.
await_event() {
  local size=0 now
  for _ in $(seq 600); do
    grep -q "$1" "$dir/events" && return
    now=$(stat --format %s "$dir/events")
    [ "$now" != "$size" ] || printf .
    size=$now
    sleep 1
  done
  printf '\nno event matches after ten minutes: %s\n' "$1" >&2
  exit 1
}

echo "Six emulated servers boot Talos $from and form the cluster k8s-prod."
rm -rf "${dir:?}"/*
"$bin/fleetsim" --dir "$dir" --clusters k8s-prod:3:3 --machine-configs --installed --talos-version "$from" \
  --releases "$from,$between,$to" "${kubernetes[@]}" "$@" >"$dir/fleetsim.out" 2>"$dir/fleetsim.err" &
fleet=$!
children+=("$fleet")
await "the emulated servers, and their cluster" "$fleet" 300 test -e "$dir/ready" || { cat "$dir/fleetsim.err" >&2; exit 1; }

# Emulated machines reboot in seconds, so the upgrade must check them more often than real ones.
cat >>"$config" <<'END'
upgrade:
  poll: 500ms
  grace: 2s
END

by_command() {
  local arguments=(--cluster k8s-prod --to "$to" --stops --no-drain --kubernetes-version v1.34.0 --yes)
  echo "There is no kube-apiserver in $cache (make deps installs it), so the upgrade goes without Kubernetes."
  echo "\$ provision upgrade ${arguments[*]}"
  "$bin/provision" upgrade --config "$config" "${arguments[@]}"
}

by_commit() {
  local repository=$dir/repository opens
  mkdir "$repository"
  cp -r "$dir/nodes" "$dir/configs" "$repository"
  git -C "$repository" init --quiet --initial-branch main
  commit "The cluster as it runs"

  # The maintenance window opens at a full minute, in 30 to 90 seconds, so that the upgrade has to wait for it.
  # The check fails for node-05.
  opens=$(date --utc --date '+90 seconds' '+%-M %-H')
  cat >>"$config" <<END
  windows:
  - {cron: "$opens * * *", duration: 1h}
  checks:
  - name: storage
    timeout: 5m
    program: [sh, -c, 'test "\$PROVISION_NODE" != node-05 || test -e "$dir/storage-is-healthy" || { echo "the storage copies data"; exit 1; }']
serve:
  autoUpgrade: true
  git:
    url: "file://$repository"
    path: nodes
    poll: 1s
    allow: {bmc.passwordFile: ["$dir/bmc-password"], bmc.caFile: ["$dir/bmc-ca.pem"]}
END
  echo "A daemon follows the git repository $repository."
  PROVISION_ADMIN_LISTEN=none "$bin/provision" serve --config "$config" 2>"$dir/serve.err" &
  local daemon=$!
  children+=("$daemon")
  await "the daemon" "$daemon" 60 "$bin/provision" healthz --ready --config "$config"

  echo "Somebody merges a change: talosVersion is $to, and kubernetesVersion $kubernetes_to."
  grep -rl --exclude-dir .git "$from" "$repository" | xargs sed -i "s/$from/$to/g"
  echo "kubernetesVersion: $kubernetes_to" >>"$repository/nodes/_defaults.yaml"
  commit "Upgrade to Talos $to and Kubernetes $kubernetes_to"
  "$bin/provision" reload --config "$config" >/dev/null

  echo "\$ provision events --follow --cluster k8s-prod"
  "$bin/provision" events --config "$config" --follow --cluster k8s-prod >"$dir/events" &
  children+=("$!")
  tail --pid "$!" --sleep-interval 0.2 --lines +1 --follow "$dir/events" &
  children+=("$!")
  await_event "the storage copies data"
  sleep 2
  printf '\nThe storage is healthy again, and node-05 may go.\n'
  touch "$dir/storage-is-healthy"
  await_event "every node runs Kubernetes $kubernetes_to"
}

commit() {
  git -C "$dir/repository" add --all
  git -C "$dir/repository" -c user.name=demo -c user.email=demo@example.com commit --quiet --message "$1"
}

if [ ${#kubernetes[@]} -gt 0 ]; then by_commit; else by_command; fi
echo

kill "$fleet"
wait "$fleet" || true
echo "The nodes, as the emulated cluster shows them:"
sed '1,/^Ctrl-C/d' "$dir/fleetsim.out"
[ "$(grep -c " Ready .* $to " "$dir/fleetsim.out")" = 6 ] || { echo "not every node runs $to" >&2; exit 1; }
