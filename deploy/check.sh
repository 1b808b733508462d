#!/usr/bin/env bash
# Gets sheaf as people do, and runs the demo with it outside of any checkout.
#
#   deploy/check.sh go         go install from a git repository
#   deploy/check.sh package    the Debian package, unpacked
#   deploy/check.sh tarball    the tarball
#
# It takes several ways at once. With the last two it also checks units and docs, and installs from a coordinator's
# /give. It builds for this machine alone, and installs nothing outside of a temporary folder.
set -euo pipefail
cd "$(dirname "$0")/.."
[[ $* =~ ^((go|package|tarball) ?)+$ ]] || { echo "usage: $0 go|package|tarball ..." >&2 && exit 2; }
module=github.com/sheafgrid/sheaf version=0.0.1 arch=$(go env GOARCH)
work=$(mktemp -d)
trap 'jobs -p | xargs -r kill; wait; rm -rf "$work"' EXIT
mkdir "$work/home"

fail() {
  echo "check.sh: $*" >&2
  exit 1
}

# Runs a command for somebody who has no checkout and nothing in the environment.
outside=(env -i --chdir "$work/home" HOME="$work/home" PATH=/usr/bin:/bin)

demo() {
  "${outside[@]}" "$1" version
  "${outside[@]}" "$1" demo --json | tail -n 1
}

# by_go has git take a repository of today's files for the module's own. Other modules come from this machine's cache.
# The new cache keeps this made-up version out of that one.
by_go() {
  local git=(git --git-dir "$work/sheaf.git" -c user.name=check -c user.email=check@example.invalid) modules
  git init --quiet --bare "$work/sheaf.git"
  git ls-files -z | "${git[@]}" --work-tree . add --force --pathspec-from-file - --pathspec-file-nul
  "${git[@]}" --work-tree . commit --quiet --message "today's files"
  "${git[@]}" tag "v$version"
  go list -deps ./cmd/sheaf >/dev/null
  modules=$(go env GOMODCACHE)
  env --chdir "$work/home" GIT_ALLOW_PROTOCOL=file GIT_CONFIG_COUNT=1 \
    GIT_CONFIG_KEY_0="url.file://$work/sheaf.git.insteadOf" GIT_CONFIG_VALUE_0="https://$module" \
    GOPRIVATE=$module GOPROXY="file://$modules/cache/download" GOSUMDB=off GOMODCACHE="$work/modules" GOBIN="$work/go" \
    GOFLAGS="-trimpath -modcacherw" PATH="$(go env GOROOT)/bin:$PATH" go install "$module/cmd/sheaf@latest" 2>&1 | sed '/^go: downloading/d'
  demo "$work/go/sheaf"
}

release() {
  [ ! -d "$work/dist" ] || return 0
  go run ./deploy/release -new-key "$work/release.key" >"$work/release.pub"
  OUT=$work/dist PLATFORMS=linux/$arch deploy/release.sh $version "$work/release.key"
  if [ "$arch" = amd64 ]; then
    go version -m "$work/dist/sheaf-linux-amd64" | grep wasmtime-go || fail "the program for amd64 lacks wasmtime"
  fi
}

# same FOLDER PATH...: the folder has these files and folders of the checkout.
same() {
  for path in "${@:2}"; do diff -r "$path" "$1/$path"; done
}

# units ROOT BIN: systemd understands the units that are installed under ROOT, and each starts the program in BIN.
units() {
  local unit said
  # The root needs what units refer to: the system's own units, and two programs.
  mkdir -p "$1/bin" "$1/usr/lib/systemd/system"
  cp /bin/sh /bin/chown "$1/bin"
  cp /lib/systemd/system/*.target "$1/usr/lib/systemd/system"
  for unit in deploy/*.service deploy/*.timer; do
    unit=${unit#deploy/}
    if ! said=$(systemd-analyze verify --man=no --root "$1" "$unit" 2>&1) || [ -n "$said" ]; then fail "$unit: $said"; fi
    # systemd does not look into a command for the shell.
    [[ $unit == *.timer ]] || grep -rqE --include "$unit" "^[^#]*[ =\"]$2/sheaf[ \"]" "$1" || fail "$unit does not start $2/sheaf"
    echo "$unit: verified"
  done
}

# give PROGRAM: its coordinator offers the release under the cluster's own certificate, and the page's line installs it.
give() {
  local port line
  port=$(python3 -c 'import socket; s = socket.create_server(("127.0.0.1", 0)); t = socket.create_server(("127.0.0.1", 0)); print(s.getsockname()[1], t.getsockname()[1])')
  rm -rf "$work/node" "$work/home/.local/bin"
  "${outside[@]}" "$1" coordinator --data "$work/node" --listen "127.0.0.1:${port% *}" --raft "127.0.0.1:${port#* }" --tls own --bootstrap \
    --release "$work/dist" >"$work/node.log" 2>&1 &
  for _ in {1..120}; do
    line=$(curl -fs --noproxy '*' --cacert "$work/node/authority.pem" "https://127.0.0.1:${port% *}/give" | tee "$work/give.html" |
      sed -n 's#.*<pre>\((mkdir.*\)</pre>.*#\1#p' | python3 -c 'import html, sys; print(html.unescape(sys.stdin.read()))') || true
    [ -z "$line" ] || break
    sleep 0.5
  done
  [ -n "$line" ] || fail "/give shows no line. The coordinator said: $(cat "$work/node.log")"
  echo "$line"
  "${outside[@]}" sh -c "$line && sheaf client preset quiet --json >/dev/null" 2>"$work/line.log" || fail "the line failed: $(cat "$work/line.log")"
  cmp "$work/home/.local/bin/sheaf" "$1"
  sed 's/&#43;/+/g' "$work/give.html" | grep -F -- "-P $(cat "$work/release.pub")" >/dev/null || fail "/give does not name the release's key"
  kill $! && wait $!
}

by_package() {
  local root=$work/package
  release
  dpkg-deb --extract "$work/dist/sheaf_${version}_$arch.deb" "$root"
  same "$root/usr/share/doc/sheaf" README.md SECURITY.md docs deploy/prometheus deploy/grafana
  [ -f "$root$(sed -n 's#^Documentation=file://##p' "$root/usr/lib/systemd/system/sheaf-coordinator.service")" ] || fail "the coordinator's unit names a page that is not there"
  units "$root" /usr/bin
  give "$root/usr/bin/sheaf"
  demo "$root/usr/bin/sheaf"
}

by_tarball() {
  local folder=$work/sheaf-$version-linux-$arch root=$work/tarball
  release
  tar -C "$work" -xf "$work/dist/${folder##*/}.tar.gz"
  same "$folder" README.md SECURITY.md docs deploy/prometheus deploy/grafana
  install -D -t "$root/usr/local/bin" "$folder/sheaf"
  install -D -m 644 -t "$root/etc/systemd/system" "$folder"/deploy/*.{service,timer}
  units "$root" /usr/local/bin
  give "$folder/sheaf"
  demo "$folder/sheaf"
}

for way in "$@"; do
  echo "--- $way"
  "by_$way"
  echo "--- $way held, after $SECONDS s"
done
