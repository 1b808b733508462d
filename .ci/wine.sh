#!/usr/bin/env bash
# Runs a Windows program under Wine 10. Go programs do not start under Debian 12's Wine 8, so this script unpacks
# Debian 13's package into a directory of its own. It needs root and mmdebstrap.
#
#   .ci/wine.sh --setup                   unpacks Wine if necessary, and starts it
#   .ci/wine.sh sheaf.exe version
#   GOOS=windows go test -exec "$PWD/.ci/wine.sh" ./internal/fsutil
#   .ci/wine.sh --end                     stops every program in $WINEPREFIX
#
# Each WINEPREFIX is a separate PC. Its drive Z: shows /tmp, /var/tmp, this checkout, the current directory, and
# the directory in WINE_SHOWS.
# With DISPLAY set, WINE_DESKTOP=800x600 gives the PC a desktop with a taskbar.
set -euo pipefail
home=${WINE_HOME:-/var/tmp/sheaf-wine}
root=$home/root
checkout=$(cd "$(dirname "$0")/.." && pwd)
export WINEPREFIX=${WINEPREFIX:-$home/prefix} WINEDEBUG=${WINEDEBUG:--all} WINESERVER=/usr/lib/wine/wineserver64
export WINEDLLOVERRIDES="mscoree,mshtml=;winemenubuilder.exe,winedbg.exe=d;${WINEDLLOVERRIDES-}"
export LANG=C.UTF-8 XDG_RUNTIME_DIR=$home/run
unset LC_ALL TMPDIR # Wine aborts if TMPDIR is set

# A prefix for commands that run in Wine's directory tree. The mounts disappear with the process.
# shellcheck disable=SC2016 # the inner shell expands the variables
inside=(unshare --mount sh -ec '
  root=$1
  for dir in /dev /proc /sys /tmp /var/tmp "$2" "$3" "${WINE_SHOWS:-/}" "$PWD"; do
    [ -d "$root$dir" ] || mkdir -p "$root$dir"
    [ "$dir" = / ] || mount --bind "$dir" "$root$dir"
  done
  shift 3
  exec unshare --root="$root" --wd="$PWD" "$@"' sh "$root" "$home" "$checkout")

unpack() {
  local mirror dir zlib=$root/usr/lib/x86_64-linux-gnu/wine/x86_64-windows/zlib1.dll
  rm -rf --one-file-system "$root"
  mkdir -p "$XDG_RUNTIME_DIR" && chmod 700 "$XDG_RUNTIME_DIR"
  mirror=$(sed -n '/^URIs: /{s///p;q}' /etc/apt/sources.list.d/debian.sources)
  # libc-bin has the UTF-8 locale.
  mmdebstrap --quiet --variant=extract --include=wine,wine64,libc-bin,fonts-wine trixie "$root" "$mirror"
  for dir in bin lib lib64; do ln -sfn "usr/$dir" "$root/$dir"; done
  ln -sf wineserver64 "$root/usr/lib/wine/wineserver" # Debian's is a script, and the tree has no shell
  cp /etc/passwd /etc/group /etc/hosts "$root/etc"
  # The package's install script, which did not run, marks this library as part of Wine.
  cp "$root/usr/x86_64-w64-mingw32/lib/zlib1.dll" "$zlib"
  { printf 'Wine builtin DLL' && head -c 16 /dev/zero; } | dd of="$zlib" bs=1 seek=64 conv=notrunc status=none
  touch "$root/unpacked"
}

# Wine's services start before the command. Otherwise they would inherit its output, and a pipe would never close.
boot() {
  mkdir -p "$WINEPREFIX"
  setsid --wait "${inside[@]}" "$WINESERVER" --persistent || return 0 # it is already running
  setsid --wait "${inside[@]}" /usr/lib/wine/wine64 wineboot
  setsid --fork "${inside[@]}" /usr/lib/wine/wine64 explorer "/desktop${WINE_DESKTOP:+=shell,$WINE_DESKTOP}"
} </dev/null >>"$home/boot.log" 2>&1

case ${1-} in
--setup)
  {
    flock 9
    [ -e "$root/unpacked" ] || unpack 9>&-
  } 9>"$home.lock"
  boot
  ;;
--end) "${inside[@]}" "$WINESERVER" --kill || true ;;
'' | -*)
  echo "usage: $0 --setup | --end | PROGRAM [ARGUMENT...]" >&2
  exit 2
  ;;
*)
  [ -e "$root/unpacked" ] || { echo "Wine is not unpacked. Run $0 --setup." >&2 && exit 1; }
  boot
  exec "${inside[@]}" /usr/lib/wine/wine64 "$@"
  ;;
esac
