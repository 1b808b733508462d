# shellcheck shell=bash
# The container image and the Helm chart. Helm and Kubernetes come from conda-forge, through micromamba.

kubernetes=1.34.3
deployed="$AGENT .ci/kubernetes deploy/helm deploy/image.sh deploy/release.sh cmd/sheaf/internal/operator"

# set_up installs tools, and sets image and chart to the release's files.
set_up() {
  need umoci jq ca-certificates binutils runc iproute2 openssl
  install_conda "$CI_CACHE/kubernetes-tools" kubernetes-{server,node,client}=$kubernetes kubernetes-helm=4.2.0 etcd=3.4.16 coredns=1.8.4
  PATH=$CI_CACHE/kubernetes-tools/bin:$PATH
  need_sheaf
  need_release
  PATH=$BUILT:$PATH
  image=$BUILT/dist/sheaf-0.0.1-image-$(go env GOARCH).tar chart=$BUILT/dist/sheaf-0.0.1-chart.tgz
}

check long image "$deployed"
image() {
  step "the image computes a job under runc"
  set_up
  .ci/kubernetes/image.sh "$image"

  step "the chart passes Helm's linter and Kubernetes $kubernetes's API server"
  .ci/kubernetes/validate.sh "$chart"
}

check long chart --alone "$deployed" ':(glob)coordinator/*.go' coordinator/{members,consensus,front} addons/{certificates,monitoring}
chart() {
  step "the image is reproducible"
  set_up
  deploy/image.sh 0.0.1 "$BUILT/sheaf" "$BUILT/first.tar"
  (umask 077 && TZ=Asia/Tokyo GOMAXPROCS=1 deploy/image.sh 0.0.1 "$BUILT/sheaf" "$BUILT/second.tar")
  cmp "$BUILT"/{first,second}.tar

  step "the chart runs on Kubernetes $kubernetes"
  need containerd containernetworking-plugins catatonit iptables
  .ci/kubernetes/run.sh "$chart" "$image"
}
