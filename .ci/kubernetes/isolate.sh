#!/usr/bin/env bash
# Runs a command as root in its own network, mount, PID, IPC, UTS and cgroup namespaces, with no route out. Container
# runtimes and Kubernetes can run there without changing the machine. WORK is a temporary directory for the command.
#
#   .ci/kubernetes/isolate.sh COMMAND...
set -euo pipefail

hierarchies() { sed -n 's/^[0-9]*:\([^:]\+\):.*/\1/p' /proc/self/cgroup; } # of cgroup v1

if [ $$ != 1 ]; then
  WORK=$(mktemp -d) groups=()
  export WORK
  for h in $(hierarchies); do groups+=("/sys/fs/cgroup/${h#name=}$(sed -n "s/^[0-9]*:$h://p" /proc/self/cgroup)/sheaf-check-$$"); done
  [ "${#groups[@]}" != 0 ] || groups=("/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/sheaf-check-$$")
  trap 'jobs -p | xargs -r kill -KILL; sleep 1; rm -rf "$WORK"; find "${groups[@]}" -depth -type d -delete' EXIT
  (
    for group in "${groups[@]}"; do
      mkdir "$group"
      for file in cpuset.cpus cpuset.mems; do [ ! -e "$group/$file" ] || cp "$group/../$file" "$group"; done
      [ ! -e "$group/cpu.shares" ] || echo 4096 >"$group/cpu.shares" # dozens of processes would otherwise count as one
      echo $BASHPID >"$group/cgroup.procs"
    done
    exec env -i PATH="$PATH" HOME="$WORK" WORK="$WORK" unshare --net --mount --pid --ipc --uts --cgroup --kill-child --mount-proc "$0" "$@"
  ) &
  wait $!
  exit
fi

umount --recursive /sys
mount -t sysfs -o ro sysfs /sys
if [ -z "$(hierarchies)" ]; then
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
else
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for h in $(hierarchies); do mount --mkdir -t cgroup -o "${h/name=/none,name=}" cgroup "/sys/fs/cgroup/${h#name=}"; done
fi
for dir in /run /var/lib /var/log; do mount -t tmpfs tmpfs $dir; done

# Only the network's settings belong to this namespace. The kubelet sets some others, so it gets plain files for them.
for dir in /proc/sys/{fs,kernel,vm}; do mount --bind -o ro "$dir" "$dir"; done
for file in /proc/sys/{vm/{overcommit_memory,panic_on_oom},kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}}; do
  cat "$file" >"/run/${file##*/}"
  mount --bind "/run/${file##*/}" "$file"
done
echo 'nameserver 127.0.0.1' >/run/resolv.conf
mount --bind /run/resolv.conf /etc/resolv.conf
mount --make-rshared /
hostname node
ip link set lo up
"$@" &
wait $! # as process 1, this shell also reaps orphans
