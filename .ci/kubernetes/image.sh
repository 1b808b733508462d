#!/usr/bin/env bash
# Runs an image under runc, as a volunteer with a read-only root and no capabilities, and has it compute a job.
#
#   .ci/kubernetes/image.sh ARCHIVE
set -euo pipefail
# shellcheck source=.ci/kubernetes/lib.sh
. .ci/kubernetes/lib.sh
bundle=$WORK/bundle
export SHEAF_SERVER=http://127.0.0.1:7710 SHEAF_ACCOUNT=$WORK/node/operator.key
daemon sheaf coordinator --data "$WORK/node" --bootstrap

mkdir "$WORK/oci"
tar -C "$WORK/oci" -xf "$1"
umoci unpack --image "$WORK/oci:$(umoci list --layout "$WORK/oci")" "$bundle"
grep -q 'BEGIN CERTIFICATE' "$bundle/rootfs/etc/ssl/certs/ca-certificates.crt"
cat internal/licenses/*.txt | cmp - "$bundle/rootfs/usr/share/sheaf/sheaf-licenses.txt"

sheaf operator keygen --account "$WORK/account.key" >/dev/null
chown 0:65532 "$WORK/account.key" && chmod 440 "$WORK/account.key" # as Kubernetes mounts a Secret
config=$(<"$bundle/config.json")
jq '.root.readonly = true | .process.terminal = false | .process.capabilities = {}
  | .process.args += ["client", "--batch", "--join", env.SHEAF_SERVER, "--allow=all", "--account=/account.key", "--shared-cache=off"]
  | .linux.namespaces |= map(select(.type != "network"))
  | .mounts += [{destination: "/tmp", type: "tmpfs", source: "tmpfs", options: ["noexec"]},
                {destination: "/account.key", source: (env.WORK + "/account.key"), options: ["bind", "ro"]}]' <<<"$config" >"$bundle/config.json"
await machines 0
daemon runc run --bundle "$bundle" volunteer
volunteer=$!
await machines 1
status=/proc/$(runc state volunteer | jq .pid)/status
grep -P '^Uid:\t65532\t' "$status"
grep -P '^CapBnd:\t0+$' "$status"
compute
runc kill volunteer TERM
wait $volunteer
machines 0
cat "$WORK/runc.log"
