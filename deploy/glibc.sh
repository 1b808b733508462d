#!/usr/bin/env bash
# Downloads Debian 12's current static glibc into DIR/ARCH, and its exact source into DIR/source, which the LGPL requires
# beside a release. An installed glibc would not do: the archive drops the source of older versions. It needs no root.
#
#   deploy/glibc.sh DIR ARCH
set -euo pipefail
dir=$(realpath -m "${1:?usage: deploy/glibc.sh DIR ARCH}") arch=${2:?name amd64 or arm64}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/{lists/partial,archives/partial,none} "$dir/source"
cd "$work"

# shellcheck disable=SC2016 # apt's fields
apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE) main' 'Component: main' |
  grep -E '/debian(-security)?/ bookworm(-security)? ' | sort -u | sed 's/.*/deb &\ndeb-src &/' >sources.list
apt() {
  apt-get -qq -o Acquire::Retries=5 -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts="$work/none" -o Dir::State::Lists="$work/lists" \
    -o Dir::State::Status=/dev/null -o Dir::Cache="$work" -o APT::Sandbox::User="$(id -un)" \
    -o APT::Architecture="$arch" -o APT::Architectures="$arch" "$@" >/dev/null
}
apt update
for candidate in libc6-dev libc6-dev/bookworm; do # with and without the security updates since the last point release
  rm -f libc6-dev_* glibc_*
  apt download "$candidate"
  # shellcheck disable=SC2016 # dpkg's field
  version=$(dpkg-deb --show --showformat '${source:Version}' libc6-dev_*.deb)
  if apt source --download-only "glibc=$version"; then
    dpkg-deb --extract libc6-dev_*.deb "$dir/$arch"
    mv glibc_* "$dir/source"
    echo "linux/$arch links glibc $version" | tee -a "$dir/source/VERSIONS"
    exit
  fi
  echo "Warning: not linking glibc $version, because its source cannot be downloaded." >&2
done
exit 1
