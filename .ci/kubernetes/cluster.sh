# shellcheck shell=bash
# A single-node Kubernetes, made of its own programs. It must run under isolate.sh.
node=10.77.0.1
export KUBECONFIG=$WORK/kubeconfig

# start_api starts the API server, with a namespace that enforces the "restricted" Pod Security Standard.
start_api() {
  local token key=$WORK/api.key cert=$WORK/api.crt
  ip link add pods type bridge
  ip address add $node/24 dev pods
  ip link set pods up
  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >"$WORK/tokens"
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -addext "subjectAltName=IP:$node" -keyout "$key" -out "$cert" 2>/dev/null
  install -m 600 /dev/stdin "$KUBECONFIG" <<EOF
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://$node:6443", certificate-authority: $cert}}]
users: [{name: test, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: test, namespace: sheaf}}]
current-context: test
EOF
  daemon etcd --data-dir /var/lib/etcd
  daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $node --service-cluster-ip-range 10.78.0.0/24 \
    --tls-cert-file "$cert" --tls-private-key-file "$key" --token-auth-file "$WORK/tokens" --authorization-mode RBAC \
    --service-account-key-file "$key" --service-account-signing-key-file "$key" --service-account-issuer "https://$node:6443" \
    --kubelet-preferred-address-types InternalIP
  await kubectl get --raw /readyz >/dev/null
  kubectl create namespace sheaf
  kubectl label namespace sheaf pod-security.kubernetes.io/{enforce,warn}=restricted
}

# start_runtime starts containerd, with catatonit in place of the "pause" image that it would download.
start_runtime() {
  mkdir "$WORK/cni"
  cat >"$WORK/cni/pods.conflist" <<EOF
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "isGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.77.0.0/24", "routes": [{"dst": "10.78.0.0/24"}]}}]}
EOF
  cat >"$WORK/containerd.toml" <<EOF
version = 2
root = "$WORK/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true # pods get no more protection from the OOM killer than this script has
disable_apparmor = true # its profile would be loaded for the whole machine
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$WORK/cni"}
EOF
  daemon containerd --config "$WORK/containerd.toml"
  umoci init --layout "$WORK/pause"
  umoci new --image "$WORK/pause:1"
  tar -C /usr/bin -cf "$WORK/pause.tar" catatonit
  umoci raw add-layer --image "$WORK/pause:1" "$WORK/pause.tar"
  umoci config --image "$WORK/pause:1" --config.entrypoint /catatonit --config.entrypoint -P
  await ctr version >/dev/null
  tar -C "$WORK/pause" -c . | ctr --namespace k8s.io images import --base-name localhost/pause -
}

# start_node adds everything that pods need.
start_node() {
  [ -d /sys/fs/cgroup/memory ] || fail "This check needs a machine with cgroup v1."
  start_runtime
  cat >"$WORK/kubelet.yaml" <<EOF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$node]
clusterDomain: cluster.local
failSwapOn: false
oomScoreAdj: $(cat /proc/self/oom_score_adj)
evictionHard: {nodefs.available: 100Mi}
imageGCHighThresholdPercent: 100
volumePluginDir: $WORK/plugins
EOF
  printf '. {\n kubernetes cluster.local {\n  kubeconfig %s test\n }\n}\n' "$KUBECONFIG" >"$WORK/Corefile"
  local common=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
  daemon kube-controller-manager "${common[@]}" --flex-volume-plugin-dir "$WORK/plugins"
  daemon kube-scheduler "${common[@]}"
  daemon kubelet --kubeconfig "$KUBECONFIG" --config "$WORK/kubelet.yaml" --root-dir "$WORK/kubelet" --node-ip $node
  daemon coredns -conf "$WORK/Corefile"
  await kubectl wait node/node --for condition=Ready
  ip route add 10.78.0.0/24 dev pods
  daemon kube-proxy --kubeconfig "$KUBECONFIG" --conntrack-max-per-core 0 --oom-score-adj "$(cat /proc/self/oom_score_adj)"
}

# add_volume NAME: an empty volume, which Kubernetes hands to a pod's group as it would a new disk.
add_volume() {
  mkdir "$WORK/$1"
  kubectl create -f - <<EOF
apiVersion: v1
kind: PersistentVolume
metadata: {name: $1}
spec:
  capacity: {storage: 50Gi}
  accessModes: [ReadWriteOnce]
  local: {path: $WORK/$1}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
EOF
}
