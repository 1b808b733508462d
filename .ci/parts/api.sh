# shellcheck shell=bash
# The exported Go API against each release. The accepted differences are in .ci/api, and in the upgrade notes.

exposed=(task/charter task/sheaves publisher/table publisher/cpython internal/wasm internal/signatures) # the API has their types

check short exports go:publisher go:validation .ci/api
exports() {
  need_sheaf # or two checks would compile the same packages
  install_tool golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f
  module=github.com/sheafgrid/sheaf packages=(task protocol publisher validation "${exposed[@]}")
  export GOGC=400
  for package in "${packages[@]}"; do "$TOOLS/apidiff" -allow-internal -w "$OUTPUT/${package//\//-}" "$module/$package"; done
  for release in $(releases); do
    step "apidiff against $release"
    released "$release"
    for package in "${packages[@]}"; do
      [ -d "$RELEASED/$release/$package" ] || [ "$release" != 0.1.0 ] || continue # it was added or moved later
      env --chdir "$RELEASED/$release" "$TOOLS/apidiff" -allow-internal -w "$BUILT/api" "$module/$package"
      "$TOOLS/apidiff" -allow-internal -incompatible "$BUILT/api" "$OUTPUT/${package//\//-}" | sed "s|^- |$package: |; s|$module/||g" | LC_ALL=C sort
    done >"$BUILT/api-$release.txt"
    diff -u ".ci/api/$release.txt" "$BUILT/api-$release.txt" || fail "These changes break programs that use release $release. Keep the old names, as aliases if they have moved."
  done
}
