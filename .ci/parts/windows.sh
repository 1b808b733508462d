# shellcheck shell=bash
# The Windows programs, under Wine.

start_wine() {
  need_compilers
  need mmdebstrap xvfb
  GOFLAGS=${GOFLAGS/-tags=$TAGS/} # Windows has its own resolver
  once windows env GOOS=windows go build -o "$BUILT" ./cmd/sheaf # or two checks would compile the same packages
  pc=$(mktemp -d)
  export WINEPREFIX=$pc/prefix SKIPS=$pc/skips.txt
  trap '.ci/wine.sh --end; rm -rf "$pc"' EXIT
  cat .ci/skips.txt .ci/skips-wine.txt >"$SKIPS"
  step "start Wine"
  .ci/wine.sh --setup
}

wine='.ci/wine.sh .ci/skips-wine.txt lab/wine go.mod'
# The packages with code or tests for Windows, without their imports.
for_windows=$(packages_for 'windows*' | sed 's|^\./\(.*\)|:(glob)\1/*.go|' | xargs)

wine_tests() { GOOS=windows tests -ldflags '-s -w' -exec "$PWD/.ci/wine.sh" "$@"; }

check long own_code "$wine $for_windows $AGENT $SANDBOX"
own_code() {
  start_wine
  step "the short tests of the packages with code for Windows"
  mapfile -t packages < <(packages_for windows)
  wine_tests -short "${packages[@]}"

  step "the other packages' tests for Windows, such as the client's against virus scanners"
  mapfile -t packages < <(comm -13 <(packages_for windows) <(packages_for windows_test))
  names=$(git --glob-pathspecs grep -ho '^func Test[A-Za-z0-9_]*' -- "${packages[@]/%//*_windows_test.go}" | sed 's/^func /^/; s/$/$/' | paste -sd '|')
  wine_tests -short -run "$names" "${packages[@]}"

  step "both engines give the results on record"
  CGO_ENABLED=1 CC=x86_64-w64-mingw32-gcc wine_tests -tags wasmtime -ldflags "-s -w -linkmode external -extldflags '-static -Wl,--stack,8388608'" \
    -run 'TestOutcomesOnRecord|TestTraps|TestDeepRecursion' ./internal/sandbox
}

check long shaders "$wine" test:addons/gpu/vulkan go:cmd/sheaf-gpu
shaders() {
  need_vulkan
  export WINE_SHOWS=$TOOLS/vulkan
  start_wine
  step "every variant gives the bits of the CPU"
  wine_tests ./addons/gpu/vulkan -run 'Variant|SelfTest' -args -card

  step "a task on the card, through the confined helper"
  GOOS=windows go build -o "$BUILT" ./cmd/sheaf-gpu
  cp "$BUILT"/sheaf{,-gpu}.exe internal/sandbox/testdata/card.wasm "$pc"
  mkdir "$pc/in"
  cp examples/digits/digits.csv "$pc/in/model"
  local task=(env --chdir "$pc" "$PWD/.ci/wine.sh" sheaf.exe task run card.wasm --in in --tensors 16MiB)
  "${task[@]}" --gpu -- /in/model 2 1 >"$OUTPUT/card" 2>"$OUTPUT/said"
  "${task[@]}" -- /in/model 2 1 | cmp - "$OUTPUT/card"
  grep -q '4 matrix products on the GPU' "$OUTPUT/said" || fail "$(cat "$OUTPUT/said")"
}

check long guide "$wine $DESKTOP" test:cmd/sheaf-tray addons/desktop/trayapp .ci/windows-guide.sh internal/sandbox/testdata/steps.wasm
guide() {
  start_wine
  step "the commands of the volunteer's guide, and the tray"
  .ci/windows-guide.sh
}

check long all_tests "$wine $for_windows $AGENT $LIBRARY $NODE" storage '*_test.go' '*/testdata/*'
all_tests() {
  start_wine
  step "all short tests"
  wine_tests -short ./...
}

check long demo --alone "$wine $for_windows $AGENT $PYTHON" lab/demo
demo() {
  start_wine
  step "the demo"
  GOOS=windows go build -o "$pc" ./cmd/sheaf
  SHEAF_EAGER=1 .ci/wine.sh "$pc/sheaf.exe" demo </dev/null

  step "the Python package"
  publisher/python/check-windows.sh "$pc/sheaf.exe"
}

check long installer --alone "$wine $for_windows $AGENT" deploy/{windows,check-windows.sh} .ci/browser addons/site/give.go
installer() {
  start_wine
  step "from /give to credit, and on to uninstalling"
  need_node
  need osslsigncode openssl xdotool imagemagick chromium
  deploy/check-windows.sh "$OUTPUT"
}
