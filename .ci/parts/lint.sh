# shellcheck shell=bash
# Formatters, linters and type checkers. Python's are in the part python.

export GOGC=400 GOMEMLIMIT=4GiB # otherwise Go's analyzers spend much of their time collecting garbage

check short golang "$ALL_GO"
golang() {
  step "install tools"
  install_tool mvdan.cc/gofumpt@v0.12.0
  need_staticcheck

  step "format"
  unformatted=$(files '*.go' ':!*/testdata/*' | xargs "$TOOLS/gofumpt" -l)
  [ -z "$unformatted" ] || fail "gofumpt would change: $unformatted"

  step "plain statements, in the code since the rule began"
  go run ./lab/plaincheck ef26e938

  step "modules are tidy"
  GOFLAGS="" go mod tidy -diff

  step "vet"
  need_sheaf # or both would compile the same packages
  go vet ./...
  for_browser go vet ./addons/site/sheaf-tab ./client/journal ./internal/remote/http ./internal/platform/browser

  step "staticcheck"
  "$TOOLS/staticcheck" ./...
  for_browser "$TOOLS/staticcheck" -tests=false -checks=inherit,-U1000 ./addons/site/sheaf-tab ./client ./client/journal ./internal/{platform/browser,matrix,remote/...,sandbox,sandbox/child} # what other systems use is unused here
}

check short shell '*.sh' '*.sbatch' .ci/run deploy/debian deploy/python/science/bin publisher/toolchain/support .github
shell() {
  need shellcheck
  mapfile -t shell < <(files '*.sh' 'deploy/*.sbatch')
  shellcheck .ci/run deploy/debian/p* deploy/python/science/bin/* publisher/toolchain/support/wasm-opt "${shell[@]}"
  install_tool github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
  "$TOOLS/actionlint"
}

check short javascript '*.js' '*.mjs' addons/site/tab
javascript() {
  need_node
  mapfile -t pages < <(files '*/assets/*.js' ':!addons/site/tab' ':!lab/tabtest')
  browser=.ci/browser/node_modules/.bin
  "$browser/eslint" --config .ci/browser/eslint.config.mjs .ci/browser addons/site/tab/assets lab/tabtest/assets internal/matrix/browser "${pages[@]}"
  "$browser/tsc" --noEmit --checkJs --target es2022 --lib es2023,dom,dom.iterable --moduleDetection force "${pages[@]}"
  for config in addons/site/tab/tsconfig.*.json; do "$browser/tsc" --project "$config"; done
}

check short compiled '*.c' '*.cc' '*.h' '*.f90' '*.R' '*.clang-tidy' examples/environments addons/environments/pins addons/boinc/boincimport/launcher
compiled() {
  step "C, C++, Fortran and R"
  need g++ clang-tidy-14 clang-14 lld-14 wasi-libc libclang-rt-14-dev-wasm32 gfortran r-cran-lintr
  mapfile -t c < <(files '*.c' ':!deploy/python/src/'{main,numba,rewind}.c ':!deploy/python/science/src' ':!addons/environments/pins' ':!addons/boinc')
  clang-tidy-14 --quiet "${c[@]}" -- --target=wasm32-wasi -mexception-handling -std=gnu11 -Iexamples/guest -Ilab/kernels/src 2>"$OUTPUT/clang-tidy.log" || {
    cat "$OUTPUT/clang-tidy.log"
    exit 1
  }
  clang-tidy-14 --quiet publisher/toolchain/support/*.cc -- -std=c++17 "-D__builtin_wasm_throw(tag,payload)="
  gfortran -std=f2018 -Wall -Wextra -Werror -fsyntax-only examples/containers/*.f90
  Rscript -e 'found <- lintr::lint_dir("examples/environments"); print(found); quit(status = length(found) > 0)'

  step "the pins: linters, and the library matches its source"
  need clang-19 lld-19
  pins=addons/environments/pins
  for file in "$pins"/preload/*.c; do clang-tidy-14 --quiet "$file" -- -std=gnu11; done # given several files, it overlooks va_start
  Rscript -e "found <- lintr::lint('$pins/startup/Rprofile'); print(found); quit(status = length(found) > 0)"
  "$pins/preload/build.sh" "$BUILT/libpins.so"
  cmp "$BUILT/libpins.so" "$pins/preload/libpins.so" || fail "libpins.so is out of date. Run $pins/preload/build.sh."

  step "the launcher for BOINC applications, likewise"
  need llvm-19
  launcher=addons/boinc/boincimport/launcher
  clang-tidy-14 --quiet "$launcher/launcher.c" -- -std=gnu11 -ffreestanding
  "$launcher/build.sh" "$BUILT"
  for file in {amd64,arm64}.bin; do cmp "$BUILT/$file" "$launcher/$file" || fail "$file is out of date. Run $launcher/build.sh."; done
}
