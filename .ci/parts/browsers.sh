# shellcheck shell=bash
# Pages and tabs in Chromium and Firefox. The tab's client is built from this commit, and replaces the copy in git by an overlay.

need chromium firefox-esr brotli
need_node
[ -d "$BUILT/tab" ] || TAB_OUT=$BUILT/tab internal/tab/build.sh
printf '{"Replace": {"%s": "%s", "%s": "%s"}}' {"$PWD/internal/tab/built","$BUILT/tab"}/sheaf.wasm.br \
  {"$PWD/internal/tab/built","$BUILT/tab"}/wasm_exec.js >"$BUILT/tab/overlay.json"
GOFLAGS+=" -overlay=$BUILT/tab/overlay.json"
go build -o "$BUILT/tab" ./cmd/sheaf

tabs() { node .ci/browser/tab.mjs "$BUILT/tab/sheaf" "$@"; }

short() {
  step "a tab's first minute: this commit's client in Chromium, and the copy that go install gets in Firefox"
  [ "$(wc -c <"$BUILT/tab/sheaf.wasm.br")" -lt 2000000 ] || fail "the browser client must stay under 2 MB"
  tabs first
  node .ci/browser/tab.mjs "$BUILT/sheaf" --browser firefox first
  GOOS=js GOARCH=wasm tests -exec "$(go env GOROOT)/lib/wasm/go_js_wasm_exec" ./client/journal

  step "the client's page"
  node .ci/browser/page.mjs "$BUILT/sheaf"
}

long() {
  step "programs give the same results in a browser"
  in_browser='TestOutcomes|TestEveryProgram|TestTraps|TestWhatAProgram|TestAProgramThatCanBeSaved|TestPieces$|TestNothingEscapes|TestExtreme|TestCallsCount|TestProductsHave'
  tests ./internal/sandbox -run "$in_browser" -args -long -browser chromium

  for browser in chromium firefox; do
    step "tabs in $browser"
    tabs --browser "$browser" first --within 10 --pictures "$TOOLS/tabs"
    tabs --browser "$browser" click team closing silence asleep walls accounts storage large battery failover saved
  done

  step "tabs under faults"
  tabs neglect liar kills --kills 100
  tabs demo --pictures "$TOOLS/tabs/demo"

  step "the public site"
  tests ./internal/lab/coordinatortest -run TestSiteInABrowser -args -browser

  step "the README's pictures can be made"
  need_compilers
  SHEAF_PYTHON=$(deploy/python/build.sh) node .ci/browser/pictures.mjs "$BUILT/tab/sheaf" "$TOOLS/pictures"
}
