# shellcheck shell=bash
# What operators and volunteers do: certificates, BOINC, backups, limits.

need boinc-client

short() {
  step "certificates from Pebble, Let's Encrypt's test server"
  install_tool github.com/letsencrypt/pebble/v2/cmd/...@v2.10.3
  tests ./coordinator/front -run TestACMEWithPebble -args -pebble "$TOOLS"

  step "the application under BOINC's own client, with its signature"
  tests ./client/boincapp -run TestUnderBOINCsOwnClient -args -boinc
}

long() {
  need mesa-vulkan-drivers libvulkan1
  # The driver runs at the lowest priority and must answer in time, so nothing else may run beside it.
  step "a volunteer's graphics card, and limits that depend on other programs"
  tests ./cmd/sheaf -run "$(scripts gpu)" -args -long
  tests ./cmd/sheaf -run "$(scripts power steer)" -args -long

  # These mostly wait, since BOINC's client takes seconds for each move. So they run beside the next steps.
  step "BOINC's own client begins its stories"
  boinc_stories=(volunteer faults kills programs profile) boinc_runs=()
  for n in "${!boinc_stories[@]}"; do
    "$BUILT/sheaf" bench boinc-client "${boinc_stories[n]}" --kills 12 >"$TOOLS/boinc-$n.log" 2>&1 &
    boinc_runs[n]=$!
  done

  step "long stories of clusters: backups under load, https"
  tests ./cmd/sheaf ./cmd/sheaf/internal/jobs -run 'TestTablesHaveErrataApplied|TestBackupUnderLoadIsWhole|TestHostsWorkOnAfterARestore|TestFlippedBitsAreNamedAndRepaired' -args -long
  tests ./cmd/sheaf -run "$(scripts backup bound clusters load https kernels members segment)" -args -long
  tests ./cmd/sheaf -run "$(scripts check compare dispute older_copy proof restore_identity rounds)" -args -long

  step "several clusters: partners, directories and successors"
  tests ./cmd/sheaf -run "$(scripts client_partners commons finding partners_operator)" -args -long

  step "disks after forgetting"
  tests ./cmd/sheaf -run TestDisksAfterForgetting -args -forget-mb 200

  step "what BOINC's client did, and simulated ones"
  for n in "${!boinc_runs[@]}"; do
    status=0
    wait "${boinc_runs[n]}" || status=$?
    cat "$TOOLS/boinc-$n.log"
    [ "$status" = 0 ]
  done
  "$BUILT/sheaf" bench boinc --seconds 1 --hosts 32 --json | tail -n 1
  "$BUILT/sheaf" bench boinc-cpu --turns 1 --task 500ms --json | tail -n 1
}
