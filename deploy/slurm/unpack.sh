#!/usr/bin/env bash
# Unpacks Debian's Slurm and munge into a directory, for check.sh. Installing them would add users and start services.
set -euo pipefail
dir=${1:?usage: deploy/slurm/unpack.sh DIR}
downloads=$(mktemp -d)
trap 'rm -rf "$downloads"' EXIT
mkdir -p "$dir/usr" "$downloads/partial"
chmod 755 "$downloads"
apt-get install -y -qq --download-only --reinstall --no-install-recommends -o DPkg::Lock::Timeout=600 \
  -o Dir::Cache::archives="$downloads" slurmctld slurmd slurm-client munge >/dev/null
for package in "$downloads"/*.deb; do dpkg-deb --extract "$package" "$dir"; done
for daemon in slurmctld slurmd slurmstepd; do ln -sf "$daemon-wlm" "$dir/usr/sbin/$daemon"; done # as update-alternatives would
