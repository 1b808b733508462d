# shellcheck shell=bash
# Formatters, linters and type checkers. Python's are in the part python.

export GOGC=400 GOMEMLIMIT=4GiB # otherwise Go's analyzers spend much of their time collecting garbage

short() {
  step "install tools"
  install_tool mvdan.cc/gofumpt@v0.12.0
  need_staticcheck

  step "format"
  unformatted=$(git ls-files -z '*.go' ':!*/testdata/*' | xargs -0 "$TOOLS/gofumpt" -l)
  [ -z "$unformatted" ] || fail "gofumpt would change: $unformatted"

  step "modules are tidy"
  GOFLAGS="" go mod tidy -diff

  step "vet"
  go vet ./...
  GOOS=js GOARCH=wasm go vet ./cmd/sheaf-tab ./client/journal ./internal/remote/http ./internal/browser

  step "staticcheck"
  "$TOOLS/staticcheck" ./...
  GOOS=js GOARCH=wasm "$TOOLS/staticcheck" -tests=false -checks=inherit,-U1000 ./cmd/sheaf-tab ./client ./client/journal ./internal/{browser,matrix,remote/...,sandbox,sandbox/child} # what other systems use is unused here

  step "linters of the other languages"
  need_node
  need shellcheck g++ clang-tidy-14 clang-14 lld-14 wasi-libc libclang-rt-14-dev-wasm32 gfortran r-cran-lintr
  mapfile -t shell < <(git ls-files '*.sh' 'deploy/*.sbatch')
  mapfile -t pages < <(git ls-files '*/assets/*.js' ':!internal/tab' ':!internal/lab/tabtest')
  mapfile -t c < <(git ls-files '*.c' ':!deploy/python/src/'{main,rewind,unfreeze}.c ':!deploy/python/science/src' ':!publisher/environment/pins')
  shellcheck .ci/run deploy/debian/p* deploy/python/science/bin/* publisher/toolchain/support/wasm-opt "${shell[@]}"
  browser=.ci/browser/node_modules/.bin
  "$browser/eslint" --config .ci/browser/eslint.config.mjs .ci/browser internal/tab/assets internal/lab/tabtest/assets internal/matrix/browser "${pages[@]}"
  "$browser/tsc" --noEmit --checkJs --target es2022 --lib es2023,dom,dom.iterable --moduleDetection force "${pages[@]}"
  for config in internal/tab/tsconfig.*.json; do "$browser/tsc" --project "$config"; done
  clang-tidy-14 --quiet "${c[@]}" -- --target=wasm32-wasi -mexception-handling -std=gnu11 -Iexamples/guest -Iinternal/lab/kernels/src 2>"$TOOLS/clang-tidy.log" || {
    cat "$TOOLS/clang-tidy.log"
    exit 1
  }
  clang-tidy-14 --quiet publisher/toolchain/support/*.cc -- -std=c++17 "-D__builtin_wasm_throw(tag,payload)="
  gfortran -std=f2018 -Wall -Wextra -Werror -fsyntax-only examples/containers/*.f90
  Rscript -e 'found <- lintr::lint_dir("examples/environments"); print(found); quit(status = length(found) > 0)'

  step "the pins: linters, and the library matches its source"
  need clang-19 lld-19
  pins=publisher/environment/pins
  for file in "$pins"/preload/*.c; do clang-tidy-14 --quiet "$file" -- -std=gnu11; done # given several files, it overlooks va_start
  Rscript -e "found <- lintr::lint('$pins/startup/Rprofile'); print(found); quit(status = length(found) > 0)"
  "$pins/preload/build.sh" "$BUILT/libpins.so"
  cmp "$BUILT/libpins.so" "$pins/preload/libpins.so" || fail "libpins.so is out of date. Run $pins/preload/build.sh."
}
