#!/usr/bin/env bash
# The first process of a machine of cluster.ts, in new network, mount, PID and host name namespaces.
#
#   machine.sh control
#   machine.sh images ARCHIVE...     imports images into lib/containerd, and exits
#   machine.sh worker NAME
#
# The working directory is the machine's disk, with the configuration files. Each program logs to a file there.
set -euo pipefail

# Restarts a program whenever it ends, as systemd would.
supervise() { while :; do "$@" >>"$1.log" 2>&1 || sleep 1; done & }
wait_until() { until "$@" >/dev/null 2>&1; do sleep 0.3; done; }

control() {
  supervise etcd --data-dir etcd --unsafe-no-fsync
  supervise kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$API_ADDRESS" \
    --tls-cert-file ../api.crt --tls-private-key-file ../api.key --token-auth-file ../tokens.csv \
    --authorization-mode RBAC --allow-privileged --service-cluster-ip-range "$SERVICE_NETWORKS" \
    --service-account-issuer https://kubernetes.default.svc --service-account-key-file ../api.key \
    --service-account-signing-key-file ../api.key --kubelet-preferred-address-types InternalIP \
    --enable-priority-and-fairness=false
  wait_until curl --fail --max-time 5 --cacert ../api.crt "$API_URL/readyz"
  supervise kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 --kube-api-qps 200 \
    --service-account-private-key-file ../api.key --root-ca-file ../api.crt --flex-volume-plugin-dir "$PWD/plugins"
  supervise kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
}

# The kubelet would write these settings of the real kernel. It gets files that already have the values it wants.
hide_kernel_settings() {
  local setting file
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    [[ -e /proc/sys/${setting%=*} ]] || continue
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
}

mount_disk() {
  mount -t tmpfs tmpfs /run
  mkdir -p lib log
  mount --bind lib /var/lib
  mount --bind log /var/log
}

images() {
  mount_disk
  printf 'version = 2\ndisabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.grpc.v1.cri"]\n' >containerd.toml
  containerd --config containerd.toml >containerd.log 2>&1 &
  # ctr does not retry if the socket exists, but is not listening yet.
  wait_until ctr version
  local archive
  for archive; do ctr --namespace k8s.io images import "$archive" >/dev/null; done
  kill $!
}

worker() {
  hostname "$1"
  mount_disk
  hide_kernel_settings
  mount --make-rshared /
  supervise containerd --config containerd.toml
  wait_until ctr version
  supervise kubelet --config kubelet.json --kubeconfig "$KUBECONFIG" --node-ip "$NODE_ADDRESSES"
  # A limit for connection tracking is a setting of the real kernel.
  supervise kube-proxy --kubeconfig "$KUBECONFIG" --proxy-mode "$PROXY_MODE" --cluster-cidr "$POD_NETWORKS" \
    --conntrack-max-per-core 0
}

# The parent sets up the network, and then sends a line.
echo started
read -r
"$@"
wait
