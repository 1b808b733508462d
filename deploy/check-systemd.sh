#!/usr/bin/env bash
# Follows docs/run/start.md with the Debian package under real systemd, then installs a public certificate, turns BOINC
# on, renews the certificate and removes it. After each change all services restart and must still work.
#
#   sudo deploy/check-systemd.sh PACKAGE OLD-PROGRAM
#
# OLD-PROGRAM is the sheaf of the last release, which one volunteer runs. The machines are containers on a network of
# their own. It needs systemd-container, mmdebstrap, iproute2, procps and openssl. ROOT names a Debian system to reuse.
set -euo pipefail
package=$(realpath "${1:?usage: deploy/check-systemd.sh PACKAGE OLD-PROGRAM}") old=$(realpath "${2:?name an older sheaf}")
nodes=(one two three) machines=(one two three desk)
work=$(mktemp -d) net=sheaf-check-$$
root=${ROOT:-$work/root}
declare -A init

clean_up() {
  local status=$? machine
  mapfile -t containers < <(jobs -p)
  disown -a
  for machine in "${!init[@]}"; do
    [ $status = 0 ] || on "$machine" "journalctl --no-pager -n 12 -u 'sheaf-*'" || true
    kill -KILL "${init[$machine]}" || true
  done
  kill -KILL "${containers[@]}" 2>/dev/null || true
  sleep 1 # until the kernel has ended the containers' processes
  [ "${#cgroups[@]}" = 0 ] || find "${cgroups[@]/%//$net}" -depth -type d -delete || true
  for machine in hub "${machines[@]}"; do ip netns delete "$net-$machine" 2>/dev/null || true; done
  rm -rf "$work"
}
trap clean_up EXIT

step() { printf '\n--- %3d s  %s\n' "$SECONDS" "$*"; }

# on MACHINE COMMANDS: runs shell commands there, as its root.
on() {
  timeout 300 nsenter --all --target "${init[$1]}" env -i --chdir /root HOME=/root PATH=/usr/sbin:/usr/bin \
    SHEAF_SERVER="${server-}" SHEAF_ACCOUNT=/root/operator.key sh -ec "$2"
}

# await COMMAND...: repeats it for up to three minutes.
await() {
  local deadline=$((SECONDS + 180))
  until "$@" >"$work/said" 2>&1; do
    [ $SECONDS -lt $deadline ] || { echo "timed out: $*" && cat "$work/said" && exit 1; } >&2
    sleep 1
  done
  cat "$work/said"
}

# This shell's cgroups, in the hierarchies by which systemd tracks processes.
cgroups=()
while read -r mount; do cgroups+=("$mount$(sed -n 's/^0:://p' /proc/self/cgroup)"); done < <(findmnt -rn -t cgroup2 -o TARGET)
[ ! -d /sys/fs/cgroup/systemd ] || cgroups+=("/sys/fs/cgroup/systemd$(sed -n 's/.*:name=systemd://p' /proc/self/cgroup)")

# in_own_cgroup MACHINE COMMAND...: containers that shared a cgroup would stop each other's services.
in_own_cgroup() {
  local parent
  for parent in "${cgroups[@]}"; do
    mkdir -p "$parent/$net/$1"
    echo $BASHPID >"$parent/$net/$1/cgroup.procs"
  done
  exec "${@:2}"
}

boot() { # MACHINE NUMBER
  ip netns add "$net-$1"
  ip -n "$net-hub" link add "$1" type veth peer eth0 netns "$net-$1"
  ip -n "$net-hub" link set "$1" master bridge0 up
  ip -n "$net-$1" address add "10.77.0.$2/24" dev eth0
  ip -n "$net-$1" link set eth0 up
  ip -n "$net-$1" link set lo up
  cp -a "$root" "$work/$1"
  cp "$work/hosts" "$work/$1/etc"
  echo "$1" >"$work/$1/etc/hostname"
  in_own_cgroup "$1" systemd-nspawn --quiet --boot --register=no --keep-unit --console=passive --directory "$work/$1" --bind-ro "$work/share:/share" \
    --network-namespace-path "/run/netns/$net-$1" --system-call-filter 'landlock_create_ruleset landlock_add_rule landlock_restrict_self pidfd_getfd' \
    >"$work/$1.console" &
  init[$1]=$(await pgrep -x -P $! systemd)
  await on "$1" 'systemctl is-active multi-user.target' >/dev/null
  on "$1" 'dpkg -i /share/sheaf.deb; cat /share/authority.pem >>/etc/ssl/certs/ca-certificates.crt' >/dev/null
}

# issue NODE: a new certificate from the authority that plays a public one.
issue() {
  openssl req -x509 -newkey rsa:2048 -nodes -days 90 -subj "/CN=$1.example.org" -addext "subjectAltName=DNS:$1.example.org" \
    -addext basicConstraints=CA:FALSE -CA "$work/share/authority.pem" -CAkey "$work/authority.key" \
    -out "$work/$1/root/fullchain.pem" -keyout "$work/$1/root/privkey.pem" 2>/dev/null
}

start_node() { # NODE FLAGS
  on "$1" "echo 'SHEAF_FLAGS=--name $1 --listen 0.0.0.0:7710 --advertise https://$1.example.org:7710 $2' >/etc/sheaf/coordinator.env
    systemctl --quiet enable --now sheaf-coordinator"
}

valid_results() { on desk 'sheaf operator machines --json' | sed -E 's/.*"name":"([^"]*)".*"valid":([0-9]+).*/\1 \2/' | sort; }

# all_work VOLUNTEERS: restarts everything. Then so many volunteers must each return a valid result, and a backup must work.
all_work() {
  local machine
  for machine in "${nodes[@]}"; do on "$machine" 'systemctl restart sheaf-coordinator'; done
  for machine in "${machines[@]}"; do on "$machine" 'systemctl try-restart sheaf-client boinc-client'; done
  await on desk 'sheaf operator health'
  valid_results >"$work/before"
  on desk "sed -i 's/replicate: [0-9]*/replicate: $((2 * $1 - 2))/' job.yaml" # a majority takes all of them
  on desk 'sheaf job submit job.yaml --watch' >/dev/null
  valid_results | comm -13 "$work/before" - | grep -v ' 0$' | tee "$work/worked" | paste -sd ,
  [ "$(wc -l <"$work/worked")" = "$1" ]
  on desk 'systemctl start sheaf-backup; ls /var/lib/sheaf-backups/ | tail -n 1'
}

step "four machines"
sources=/etc/apt/sources.list.d/debian.sources
[ -e $sources ] || sources=/etc/apt/sources.list
[ -d "$root" ] || mmdebstrap --quiet --variant=apt --include=systemd-sysv,dbus,ca-certificates,curl,boinc-client bookworm "$root" $sources
install -D "$package" "$work/share/sheaf.deb"
install "$old" "$work/share/old-sheaf"
openssl req -x509 -newkey rsa:2048 -nodes -days 100 -subj '/CN=Test authority' -out "$work/share/authority.pem" -keyout "$work/authority.key" 2>/dev/null
ip netns add "$net-hub"
ip -n "$net-hub" link add bridge0 up type bridge
echo 127.0.0.1 localhost >"$work/hosts"
for i in "${!machines[@]}"; do echo "10.77.0.$((i + 1)) ${machines[i]}.example.org ${machines[i]}" >>"$work/hosts"; done
for i in "${!machines[@]}"; do boot "${machines[i]}" $((i + 1)); done

step "a cluster with its own certificate, a backup, a volunteer of this version and one of the old version"
start_node one --bootstrap
server=$(on one "sheaf operator certificate | grep -o 'https://.*#.*'")
for node in two three; do
  start_node $node "--join $server --token $(on one "sheaf operator token --data /var/lib/sheaf | grep -o 'sheaf-join-[^ ]*'")"
done
install -m 600 "$work/one/var/lib/private/sheaf/operator.key" "$work/desk/root"
cat >"$work/desk/root/job.yaml" <<'YAML'
project: examples
program: primes/count.wasm
args: ["{from}", "{to}"]
split: {range: {from: 0, to: 1000000, step: 1000000}}
check: {replicate: 2}
YAML
on desk "sheaf example primes; cp operator.key /etc/sheaf; echo 'SHEAF_SERVER=$server' >/etc/sheaf/backup.env
  sheaf client install --join '$server' --allow all --allow-native examples --cores 1 --name new" >/dev/null
on two "/share/old-sheaf client install --join '$server' --allow all --cores 1 --name old" >/dev/null
await on desk 'sheaf operator health' >/dev/null
all_work 2
on desk 'sheaf client doctor'
on desk '! journalctl --unit sheaf-client | grep "are disabled: "' # doctor runs outside the unit's restrictions

step "a public certificate, and BOINC"
for node in "${nodes[@]}"; do
  issue "$node"
  on "$node" 'sheaf operator certificate fullchain.pem privkey.pem'
done
on desk 'sheaf operator boinc enable'
public=https://one.example.org:7710/
on desk "curl -fsSL http://two.example.org:7710/give | grep 'If you run BOINC'"
on three "sheaf client install --join $public --allow all --cores 1 --name public" >/dev/null
on desk 'systemctl restart boinc-client'
key=$(await on desk "boinccmd --create_account $public ada@example.org a-long-password ada | sed -n 's/account key: //p' | grep .")
on desk "boinccmd --set_run_mode always; boinccmd --project_attach $public $key"
all_work 4

step "a renewal"
for node in "${nodes[@]}"; do
  issue "$node"
  on "$node" 'sheaf operator certificate fullchain.pem privkey.pem' >/dev/null
done
all_work 4
on desk 'sheaf operator machines'

step "back to the cluster's own certificate, which BOINC cannot use, while the volunteers are off"
for machine in two desk; do on $machine 'systemctl stop sheaf-client'; done
on three 'sheaf client stop && ! systemctl is-active --quiet sheaf-client'
for node in "${nodes[@]}"; do on "$node" 'sheaf operator certificate --remove'; done
for machine in two desk; do on $machine 'systemctl start sheaf-client'; done
on three 'sheaf client start && systemctl is-active --quiet sheaf-client'
on desk 'sheaf operator boinc disable'
all_work 3

step "removing the package"
on desk 'dpkg --purge sheaf' | grep /etc/sheaf/operator.key
step passed
