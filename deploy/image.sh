#!/usr/bin/env bash
# Packs a statically linked sheaf for Linux into a container image. It needs neither Docker nor root, only Debian's
# umoci, jq and ca-certificates. The same inputs and packages give the same bytes.
#
#   deploy/image.sh VERSION PROGRAM ARCHIVE
#
# The image is named localhost/sheaf:VERSION, and has the
# program's architecture. The archive is valid both as an OCI archive and as a Docker archive.
set -euo pipefail
[ $# = 3 ] || { echo "usage: $0 VERSION PROGRAM ARCHIVE" >&2 && exit 2; }
version=$1 program=$2 archive=$3 repo=$(dirname "$0")/.. user=65532
epoch=${SOURCE_DATE_EPOCH:-$(git -C "$repo" log -1 --format=%ct)}
settings=$(go version -m "$program")
if [[ $settings != *GOOS=linux* || $(readelf --program-headers "$program") == *INTERP* ]]; then
  echo "$program is not a static Linux program; build it with GOOS=linux CGO_ENABLED=0" >&2
  exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root layout=$work/layout

mkdir -p "$root"/{data,tmp,etc/ssl/certs,usr/bin,usr/share/sheaf,usr/share/doc/ca-certificates}
install -m 755 "$program" "$root/usr/bin/sheaf"
install -m 644 "$repo/LICENSE" "$root/usr/share/sheaf"
cat "$repo"/internal/licenses/*.txt >"$root/usr/share/sheaf/sheaf-licenses.txt"
# Only the package's certificates: the bundle in /etc/ssl also has this machine's private authorities.
dpkg-query --listfiles ca-certificates | grep '/mozilla/.*\.crt$' | LC_ALL=C sort | xargs -d '\n' awk 1 >"$root/etc/ssl/certs/ca-certificates.crt"
cp /usr/share/doc/ca-certificates/copyright /usr/share/common-licenses/MPL-2.0 "$root/usr/share/doc/ca-certificates"
printf '%s\n' root:x:0:0::/:/sbin/nologin "sheaf:x:$user:$user::/data:/sbin/nologin" >"$root/etc/passwd"
printf '%s\n' root:x:0: "sheaf:x:$user:" >"$root/etc/group"

# pack OWNER MODE ARGUMENTS...: tar, with the same bytes each time.
pack() { tar --format=ustar --sort=name --mtime="@$epoch" --owner="$1" --group="$1" --numeric-owner --mode="$2" "${@:3}"; }
pack 0 u=rwX,go=rX -C "$root" -cf "$work/layer.tar" etc usr
pack 0 1777 -C "$root" -rf "$work/layer.tar" tmp
pack $user 755 -C "$root" -rf "$work/layer.tar" data

created=$(date --utc --date "@$epoch" +%FT%TZ) label=--config.label=org.opencontainers.image
umoci init --layout "$layout"
umoci new --image "$layout:$version"
umoci raw add-layer --image "$layout:$version" --history.created "$created" --history.created_by deploy/image.sh "$work/layer.tar"
umoci config --image "$layout:$version" --no-history --created "$created" --os linux --architecture "$(sed -n 's/.*GOARCH=//p' <<<"$settings")" \
  --config.user $user:$user --config.entrypoint /usr/bin/sheaf --config.workingdir /data --config.env PATH=/usr/bin --config.env HOME=/data \
  "$label.title=Sheaf" "$label.version=$version" "$label.licenses=Apache-2.0"
umoci gc --layout "$layout"

# containerd and Podman take the image's name from an annotation, and Docker reads manifest.json.
export name=localhost/sheaf:$version
path='def path: "blobs/" + (.digest | sub(":"; "/"));'
index=$(<"$layout/index.json")
jq -c '.manifests[0].annotations["io.containerd.image.name"] = env.name' <<<"$index" >"$layout/index.json"
manifest=$(jq -r "$path .manifests[0] | path" <<<"$index")
jq -c "$path [{Config: .config | path, RepoTags: [env.name], Layers: .layers | map(path)}]" "$layout/$manifest" >"$layout/manifest.json"
pack 0 u=rwX,go=rX -C "$layout" -c oci-layout index.json manifest.json blobs >"$archive"
