# shellcheck shell=bash
# What operators and volunteers do: certificates, BOINC, backups, limits.

check short certificates test:addons/certificates
certificates() {
  step "certificates from Pebble, Let's Encrypt's test server, with and without account binding"
  install_tool github.com/letsencrypt/pebble/v2/cmd/...@v2.10.3
  tests ./addons/certificates -run WithPebble -args -pebble "$TOOLS"
}

check short boinc_application test:addons/boinc/boincapp
boinc_application() {
  need boinc-client
  step "the application under BOINC's own client, with its signature"
  tests ./addons/boinc/boincapp -run TestUnderBOINCsOwnClient -args -boinc
}

check short boinc_import "$LIBRARY $JOBS $(script_files boinc_library boinc_wrapper)" addons/boinc/import.go deploy/python/fetch.sh
boinc_import() {
  need g++ libboinc-app-dev xz-utils
  step "applications with BOINC's library, and BOINC's wrapper, under the launcher"
  # Debian ships no wrapper, and its static API library is empty, so the scripts build both.
  # shellcheck source=deploy/python/fetch.sh
  . deploy/python/fetch.sh
  fetch_lists
  mkdir "$BUILT/boinc"
  (cd "$BUILT/boinc" && fetch_debian boinc && tar -xf boinc_*.orig.tar.xz --strip-components 1 --wildcards '*/api' '*/lib' '*/samples/wrapper')
  tests ./cmd/sheaf -run "$(scripts boinc_library boinc_wrapper)" -args -boinc "$BUILT/boinc"
}

# The driver runs at the lowest priority and must answer in time, so nothing else may run beside it.
check long limits --alone "$AGENT $(script_files gpu)" go:cmd/sheaf-gpu addons/desktop
limits() {
  need_vulkan
  step "a volunteer's graphics card"
  tests ./cmd/sheaf -run "$(scripts gpu)" -args -long
}

operating=(archived clusters https kernels load)
check long backups "$OPERATOR $AGENT $(script_files "${operating[@]}")"
backups() {
  step "long stories of clusters: backups under load, https"
  tests ./cmd/sheaf -run 'TestBackupUnderLoadIsWhole|TestHostsWorkOnAfterARestore|TestRescueUnderLoad|TestFlippedBitsAreNamedAndRepaired' -args -long
  tests ./cmd/sheaf -run "$(scripts "${operating[@]}")" -args -long

  step "disks after forgetting"
  tests ./cmd/sheaf -run TestDisksAfterForgetting -args -forget-mb 200
}

publishing=(backup bound check compare older_copy rounds segment)
check long stories "$OPERATOR $AGENT $(script_files "${publishing[@]}") $JOBS" test:addons/tables
stories() {
  step "long stories of jobs"
  tests ./addons/tables -run TestTablesHaveErrataApplied -args -long
  tests ./cmd/sheaf -run "$(scripts "${publishing[@]}")" -args -long
}

check long partners "$OPERATOR $DESKTOP $(script_files client_partners partners_operator)" go:addons/commons
partners() {
  step "volunteers and operators choose among partners"
  tests ./cmd/sheaf -run "$(scripts client_partners partners_operator)" -args -long
}

check long boinc_client "$NODE $HARNESS" go:addons/boinc/boincapp lab/{boincjob,boinctest}
boinc_client() {
  local story status=0
  local -A runs
  need boinc-client
  need_lab
  step "BOINC's own client, whose stories mostly wait"
  for story in volunteer faults kills programs profile; do
    "$BUILT/sheaf-lab" bench boinc-client $story --kills 12 >"$OUTPUT/$story.log" 2>&1 &
    runs[$story]=$!
  done
  for story in "${!runs[@]}"; do
    wait "${runs[$story]}" || status=$?
    cat "$OUTPUT/$story.log"
    [ "$status" = 0 ]
  done

  step "simulated clients"
  "$BUILT/sheaf-lab" bench boinc --seconds 1 --hosts 32 --json | tail -n 1
  "$BUILT/sheaf-lab" bench boinc-cpu --turns 1 --task 500ms --json | tail -n 1
}
