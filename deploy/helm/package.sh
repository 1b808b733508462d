#!/usr/bin/env bash
# Packages the chart with a release's version. Unlike "helm package", it needs no Helm.
#
#   deploy/helm/package.sh VERSION ARCHIVE
set -euo pipefail
[ $# = 2 ] || { echo "usage: $0 VERSION ARCHIVE" >&2 && exit 2; }
here=$(dirname "$0")
epoch=${SOURCE_DATE_EPOCH:-$(git -C "$here" log -1 --format=%ct)}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r "$here/sheaf" "$work"
cp "$here/../../LICENSE" "$work/sheaf"
sed -i -E "s/^(version|appVersion): .*/\1: \"$1\"/" "$work/sheaf/Chart.yaml"
tar --sort=name --mtime="@$epoch" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX -C "$work" -c sheaf | gzip -n >"$2"
