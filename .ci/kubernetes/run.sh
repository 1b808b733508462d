#!/usr/bin/env bash
# Follows docs/run/kubernetes.md on a single-node Kubernetes, then takes pods and volumes away.
#
#   .ci/kubernetes/run.sh CHART IMAGE
set -euo pipefail
# shellcheck source=.ci/kubernetes/lib.sh
. .ci/kubernetes/lib.sh
# shellcheck source=.ci/kubernetes/cluster.sh
. .ci/kubernetes/cluster.sh
chart=$1 image=$2 pod=sheaf-coordinator

diagnose() {
  kubectl get pods,pvc || true
  kubectl events --types Warning | tail || true
  kubectl logs -l app.kubernetes.io/name=sheaf --prefix || true
}

healthy() {
  kubectl wait pod $pod-{0,1,2} --for condition=Ready >/dev/null && sheaf operator health --timeout 5s | grep '^3 coordinators.*all is well'
}

no_coordinators() { kubectl get pods -l app.kubernetes.io/component=coordinator -o json | jq -e '.items == []' >/dev/null; }

first_pod_waits() { kubectl logs $pod-0 | grep 'waiting for another coordinator'; }

step "start Kubernetes"
start_api
start_node
ctr --namespace k8s.io images import "$image"
for n in 1 2 3 4; do add_volume volume-$n; done

step "three coordinators"
export SHEAF_ACCOUNT=$WORK/operator.key
keys=$(sheaf operator keygen --account "$SHEAF_ACCOUNT" --cluster-key "$WORK/cluster.key" --json)
pin=sha256=$(jq -r .fingerprint <<<"$keys")
export SHEAF_SERVER=https://$pod-0.sheaf.svc.cluster.local:7710/#$pin
kubectl create secret generic sheaf-cluster --from-file "$WORK/cluster.key"
helm install sheaf "$chart" -f .ci/kubernetes/small.yaml --set volunteers.enabled=false
await first_pod_waits
kubectl exec $pod-0 -- sheaf operator init --data /data/node --operator="$(jq -r .account <<<"$keys")"
await healthy

step "a rolling update to outside addresses, with a certificate from a Secret"
kubectl create secret tls sheaf-tls --cert "$WORK/api.crt" --key "$WORK/api.key" # it is for the node's address
helm upgrade sheaf "$chart" --reuse-values --set coordinators.service.type=NodePort,coordinators.tlsSecret=sheaf-tls \
  --set "coordinators.url=https://$node:3071{n}" >/dev/null
kubectl rollout status statefulset/$pod --timeout 5m
SHEAF_SERVER=https://$node:30710/#$pin
await healthy

step "two volunteers compute a job"
sheaf operator keygen --account "$WORK/account.key"
kubectl create secret generic sheaf-account --from-file "$WORK/account.key"
helm install lend "$chart" -f .ci/kubernetes/small.yaml --set coordinators.enabled=false --set "volunteers.join=$SHEAF_SERVER"
await machines 2
compute
kubectl logs deployment/lend-volunteer

step "a coordinator's pod and the volunteers' pods are deleted"
kubectl delete pod $pod-1
kubectl delete pod -l app.kubernetes.io/component=volunteer
compute
await healthy
await machines 2

step "an ordinary pod preempts the volunteers, and they come back"
kubectl create namespace other
await kubectl -n other run busy --image localhost/pause:1 --override-type strategic \
  --overrides "{\"spec\": {\"containers\": [{\"name\": \"busy\", \"resources\": {\"requests\": {\"cpu\": \"$(($(nproc --all) * 1000 - 700))m\"}}}]}}"
await machines 0
kubectl -n other delete pod busy
await machines 2

step "scaling down leaves no machines"
kubectl scale deployment/lend-volunteer --replicas 0
await machines 0
sheaf operator machines --retired

step "the first pod loses its volume while the others are down, and waits for them"
sheaf operator members
kubectl scale statefulset/$pod --replicas 0
await no_coordinators
kubectl delete pvc data-$pod-0
kubectl scale statefulset/$pod --replicas 1
await first_pod_waits
kubectl scale statefulset/$pod --replicas 3
await healthy
sheaf operator members

step "reinstalling resumes the cluster"
helm get values sheaf -o yaml >"$WORK/values.yaml"
helm uninstall sheaf
await no_coordinators
helm install sheaf "$chart" -f "$WORK/values.yaml" >/dev/null
await healthy
sheaf job fetch primes --out "$WORK/again"
kubectl get pods
step passed
