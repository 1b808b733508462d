#!/usr/bin/env bash
# Runs a command beside a private Slurm cluster: slurmctld, munge, and four slurmd nodes that each claim five cores.
#
#   sudo deploy/slurm/cluster.sh SLURM-DIR COMMAND...
#
# SLURM-DIR comes from unpack.sh. Everything runs in new network, PID and mount namespaces, with its files in a private
# /run, so nothing outlives the command. The partitions are "normal" and the one in scavenger.conf.
set -euo pipefail
slurm=$(realpath "${1:?usage: deploy/slurm/cluster.sh SLURM-DIR COMMAND...}") here=$(dirname "$(realpath "$0")")
if [ "${IN_PRIVATE_SLURM-}" != yes ]; then
  IN_PRIVATE_SLURM=yes exec unshare --net --pid --mount-proc --ipc --uts --kill-child "$0" "$@"
fi

hostname localhost
ip link set lo up
ip address add 192.0.2.1/32 dev lo # Slurm resolves no names on a machine that has only 127.0.0.1
mount -n -t tmpfs -o mode=755 tmpfs /run
mount -n -t tmpfs tmpfs /sys/fs/cgroup # keeps slurmd out of the machine's cgroups
mount -n -t overlay -o "lowerdir=$slurm/usr:/usr" overlay /usr
umask 022
mkdir -p /run/munge /run/slurm/{state,node{1..4}}

unset "${!SLURM@}" "${!SBATCH_@}"
export SLURM_CONF=/run/slurm/slurm.conf PATH=/usr/sbin:/usr/bin:$PATH
echo CgroupPlugin=cgroup/v1 >/run/slurm/cgroup.conf # v2 needs systemd
cat - "$here/scavenger.conf" >"$SLURM_CONF" <<EOF
ClusterName=check
SlurmctldHost=localhost(127.0.0.1)
StateSaveLocation=/run/slurm/state
SlurmctldPidFile=/run/slurm/controller.pid
SlurmctldLogFile=/run/slurm/controller.log
SlurmdSpoolDir=/run/slurm/%n
SlurmdPidFile=/run/slurm/%n.pid
SlurmdLogFile=/run/slurm/%n.log
SlurmdParameters=config_overrides
ProctrackType=proctrack/linuxproc
MailProg=/bin/true
SelectType=select/cons_tres
SelectTypeParameters=CR_Core_Memory
SchedulerParameters=sched_interval=2,bf_interval=2
NodeName=node[1-4] NodeHostname=localhost NodeAddr=127.0.0.1 Port=[17001-17004] CPUs=5 RealMemory=16384
PartitionName=normal Nodes=ALL Default=YES
EOF

trap '[ $? = 0 ] || tail -n 8 /run/slurm/*.log >&2' EXIT
mungekey --create --keyfile /run/munge/key
munged --key-file /run/munge/key --log-file /run/slurm/munge.log --seed-file /run/munge/seed
slurmctld
for node in node{1..4}; do slurmd -N "$node"; done
until [ "$(sinfo --noheader --partition normal --states idle --responding --format %D)" = 4 ]; do
  [ $SECONDS -lt 120 ] || { echo "Slurm's nodes did not come up" >&2 && exit 1; }
  sleep 0.5
done
"${@:2}"
