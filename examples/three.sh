# shellcheck shell=sh disable=SC2154 # local.sh sets the variables
# three.sh adds a cluster of three coordinators to local.sh, which must be read
# first. It takes seven ports. Scripts set these variables from their options:
#
#   cache=yes   volunteers download through nginx, set up by deploy/nginx-mirror.conf
#   freeze=yes  the disk of node-3 hangs from the submission on; needs root on Linux
#
# examples is the path of this directory.

cache=no freeze=no

# start_cluster starts the coordinators, and the cache if there is to be one.
start_cluster() {
	if [ "$freeze" = yes ]; then mount_disk; fi
	coordinator node-1 "$port" --bootstrap
	coordinator node-2 $((port + 2)) --join "$SHEAF_SERVER"
	coordinator node-3 $((port + 4)) --join "$SHEAF_SERVER"
	SHEAF_SERVER=$SHEAF_SERVER,http://127.0.0.1:$((port + 2)),http://127.0.0.1:$((port + 4))
	if [ "$cache" = yes ]; then start_cache; fi
}

operator() { "$sheaf" operator "$@" --account "$folder/node-1/operator.key"; }

# mount_disk puts the data directory of node-3 on a loop device.
mount_disk() {
	[ "$(id -u)" = 0 ] || fail "--freeze needs root, to mount a disk. Run this with sudo, or leave the option out."
	disk=$folder/node-3
	mkdir "$disk"
	truncate -s 16G "$disk.img"
	mkfs.ext4 -q "$disk.img"
	mount -o loop,noinit_itable "$disk.img" "$disk"
	trap 'fsfreeze --unfreeze "$disk" 2>/dev/null || true; stop_all; umount "$disk"; rm "$disk.img"' EXIT
	rmdir "$disk/lost+found"
}

# freeze_disk blocks every write of node-3 until the script ends.
freeze_disk() {
	[ "$freeze" = yes ] || return 0
	# Given a plain directory, fsfreeze would freeze the file system around it.
	mountpoint -q "$disk" || fail "$disk is not a mount point."
	fsfreeze --freeze "$disk"
	echo "The disk of node-3 is frozen."
}

start_cache() {
	for tool in nginx curl; do
		command -v "$tool" >/dev/null || fail "--cache needs $tool. On Debian: apt install nginx-light curl"
	done
	mkdir "$folder/nginx"
	{
		echo "daemon off; master_process off; pid nginx.pid; error_log stderr; events {} http {"
		echo "log_format bytes \$bytes_sent; access_log sent.log bytes;"
		for kind in client_body proxy fastcgi uwsgi scgi; do echo "${kind}_temp_path $kind;"; done
		sed -e 's|/var/cache/nginx-sheaf|cache|' -e 's|https://|http://|' -e "s|listen 7740|listen 127.0.0.1:$((port + 6))|" \
			-e "s|n1.example.org:7710|127.0.0.1:$port|" -e "s|n2.example.org:7710|127.0.0.1:$((port + 2))|" \
			-e "s|n3.example.org:7710|127.0.0.1:$((port + 4))|" "$examples/../deploy/nginx-mirror.conf"
		echo "}"
	} >"$folder/nginx/nginx.conf"
	start nginx nginx -p "$folder/nginx" -c nginx.conf -e stderr
	operator mirror "http://127.0.0.1:$((port + 6))" >/dev/null
	start metrics sample_metrics
}

# sample_metrics keeps the latest metrics of each node, since a node that has exited cannot be asked.
sample_metrics() {
	while sleep 1; do
		for n in 1 2 3; do
			if curl -fs -m 2 -o "$folder/sample" "http://127.0.0.1:$((port + 2 * n - 2))/metrics"; then
				mv "$folder/sample" "$folder/node-$n.metrics"
			fi
		done
	done
}

# print_bytes_sent prints who sent how much, if there is a cache. It fails if the cache was not used.
print_bytes_sent() {
	[ "$cache" = yes ] || return 0
	sleep 3 # for one more sample
	printf '\n%-8s %12s %16s\n' "MB sent" "to clients" "to coordinators"
	for n in 1 2 3; do
		awk -v node="node-$n" '$1 == "sheaf_client_sent_bytes_total" { clients = $2 } $1 == "sheaf_peer_sent_bytes_total" { peers = $2 }
			END { printf "%-8s %12.1f %16.1f\n", node, clients / 1e6, peers / 1e6 }' "$folder/node-$n.metrics"
	done
	[ -s "$folder/nginx/sent.log" ] || fail "No volunteer used the cache. The logs are in $folder."
	awk '{ sum += $1 } END { printf "%-8s %12.1f\n", "nginx", sum / 1e6 }' "$folder/nginx/sent.log"
	echo "The clients of the coordinators are nginx, the volunteers and the publisher."
}
