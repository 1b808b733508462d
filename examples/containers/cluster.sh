#!/bin/sh
# cluster.sh runs scipy, R and a Fortran program in container images, on a cluster
# of its own with two honest volunteers and one who lies. It fails unless the liar
# is found in each job, and the results equal those computed without Sheaf.
#
#   examples/containers/cluster.sh [--images FOLDER] FOLDER
#
#   --images FOLDER    keep the images there, and use those that are there
#
# It runs as root; images.sh says what it needs. The last FOLDER must be new. It gets
# the results and all logs. ../local.sh explains SHEAF and PORT; two ports must be free.

set -eu

here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
# shellcheck source=examples/local.sh
. "$here/../local.sh"

images=''
if [ $# -eq 3 ] && [ "$1" = --images ]; then images=$2 && shift 2; fi
case $#,${1-} in 1,[!-]*) ;; *)
	echo "usage: $0 [--images FOLDER] FOLDER" >&2
	exit 2
	;;
esac
[ "$(id -u)" = 0 ] || fail "Only root can make the images, and enter them without Sheaf. Run this with sudo."

names='scipy r fortran'

# outside NAME prints what the job's programs print in its image, which umoci unpacks and chroot enters.
outside() {
	umoci unpack --image "$images/layout:$1" "$folder/outside"
	cp "$here/cycles.py" "$here/bootstrap.R" "$folder/outside/rootfs"
	case $1 in
	scipy) for seed in 1 2 3 4; do chroot "$folder/outside/rootfs" /usr/bin/python3 cycles.py "$seed"; done ;;
	r) for seed in 1 2 3 4; do LC_ALL=C.UTF-8 chroot "$folder/outside/rootfs" /usr/bin/Rscript bootstrap.R "$seed"; done ;;
	fortran) chroot "$folder/outside/rootfs" /usr/local/bin/orbits <"$here/comets.txt" ;;
	esac
	rm -r "$folder/outside"
}

# wrong NAME prints how many of the job's results were refused.
wrong() { "$sheaf" job show "$(cat "$folder/$1.id")" --json | values wrong | head -n 1; }

begin "$1"
"$here/images.sh" "${images:=$folder/images}"
images=$(CDPATH='' cd -- "$images" && pwd)
mkdir "$folder/jobs"
cp "$here"/*.yaml "$here/cycles.py" "$here/bootstrap.R" "$here/comets.txt" "$folder/jobs"
ln -s "$images"/*.tar "$folder/jobs"
coordinator coordinator "$port" --bootstrap

echo "The liar and one honest volunteer begin. Each task needs two, so the liar gets tasks of each job."
volunteer liar '' --allow-native examples --lie 100
volunteer first '' --allow-native examples
for job in $names; do
	submit "$folder/jobs/$job.yaml"
	echo "$id" >"$folder/$job.id"
done
for job in $names; do await liar "Computed task .* of examples/$job"; done

echo "A second honest volunteer joins, and decides."
volunteer second '' --allow-native examples
for job in $names; do
	id=$(cat "$folder/$job.id")
	"$sheaf" job watch "$id"
	"$sheaf" job fetch "$id" --out "$folder/$job" >/dev/null
	"$sheaf" verify "$folder/$job"
done

for job in $names; do
	outside "$job" >"$folder/$job.txt"
	cmp "$folder/$job.txt" "$folder/$job/stdout" || fail "The results of $job differ from those computed without Sheaf."
	[ "$(wrong "$job")" -gt 0 ] || fail "The liar was not found in the job $job."
	printf '\n%s: the same as without Sheaf; wrong results refused: %s\n' "$job" "$(wrong "$job")"
	cat "$folder/$job/stdout"
done
