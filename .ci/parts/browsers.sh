# shellcheck shell=bash
# Pages and tabs in Chromium and Firefox. The tab's client is built from this commit, and replaces the copy in git by an overlay.

need_browsers() {
  need chromium firefox-esr brotli
  need_node
  need_sheaf
}

build_tab() {
  TAB_OUT=$BUILT/tab addons/site/tab/build.sh
  printf '{"Replace": {"%s": "%s", "%s": "%s"}}' {"$PWD/addons/site/tab/built","$BUILT/tab"}/sheaf.wasm.br \
    {"$PWD/addons/site/tab/built","$BUILT/tab"}/wasm_exec.js >"$BUILT/tab/overlay.json"
  go build -overlay="$BUILT/tab/overlay.json" -o "$BUILT/tab" ./cmd/sheaf
}

need_tab() {
  need_browsers
  once tab build_tab
  GOFLAGS+=" -overlay=$BUILT/tab/overlay.json"
}

tab='go:addons/site/sheaf-tab addons/site/tab .ci/browser/tab*.mjs go:examples internal/sandbox/testdata/*.wasm'

tabs() { node .ci/browser/tab.mjs "$BUILT/tab/sheaf" "$@"; }

check short first_minute "$tab $NODE" test:client/journal
first_minute() {
  need_tab
  step "a tab's first minute: this commit's client in Chromium, and the copy that go install gets in Firefox"
  [ "$(wc -c <"$BUILT/tab/sheaf.wasm.br")" -lt 2000000 ] || fail "the browser client must stay under 2 MB"
  tabs first
  node .ci/browser/tab.mjs "$BUILT/sheaf" --browser firefox first
  for_browser tests -exec "$(go env GOROOT)/lib/wasm/go_js_wasm_exec" ./client/journal
}

check short page "$DESKTOP" .ci/browser/{page,tab-lab}.mjs go:examples
page() {
  need_browsers
  step "the client's page"
  node .ci/browser/page.mjs "$BUILT/sheaf"
}

check long same_results "$tab $SANDBOX"
same_results() {
  need_tab
  step "programs give the same results in a browser"
  in_browser='TestOutcomes|TestEveryProgram|TestTraps|TestWhatAProgram|TestAProgramThatCanBeSaved|TestPieces$|TestNothingEscapes|TestExtreme|TestCallsCount|TestProductsHave|TestTensorsPass'
  tests ./internal/sandbox -run "$in_browser" -args -long -browser chromium
}

check long volunteering --alone "$tab" go:addons/site/web addons/site
volunteering() {
  need_tab
  for browser in chromium firefox; do
    step "tabs in $browser"
    tabs --browser "$browser" first --within 10 --pictures "$OUTPUT"
    tabs --browser "$browser" passing click team closing silence asleep walls accounts storage large battery failover saved
  done
}

check long under_faults --alone "$tab" lab/demo
under_faults() {
  need_tab
  step "tabs under faults"
  tabs neglect liar kills --kills 100
  tabs demo --pictures "$OUTPUT"
}

check long site test:lab/coordinatortest .ci/browser/site.mjs
site() {
  need_browsers
  step "the public site"
  tests ./lab/coordinatortest -run TestSiteInABrowser -args -browser
}

check long pictures "$tab $RUNTIME" go:addons/site/web go:addons/tables/plot .ci/browser/pictures.mjs
pictures() {
  need_tab
  step "the README's pictures can be made"
  node .ci/browser/pictures.mjs "$BUILT/tab/sheaf" "$OUTPUT"
}
