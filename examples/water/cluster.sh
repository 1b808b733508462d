#!/bin/sh
# cluster.sh runs the stream on a cluster of its own, with two honest volunteers and a liar, and kills it once.
# It fails unless the energies equal those of a local run.
#
#   examples/water/cluster.sh DIRECTORY
#
# The directory must be new, and receives the results and logs. ../local.sh explains SHEAF and PORT.

set -eu

here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
# shellcheck source=examples/local.sh
. "$here/../local.sh"

case ${1-} in '' | -*)
	echo "usage: $0 DIRECTORY" >&2
	exit 2
	;;
esac
cache=${XDG_CACHE_HOME:-$HOME/.cache}
begin "$1"
XDG_CACHE_HOME=$cache # so that later runs reuse the environment
sheaf=$(realpath "$(command -v "$sheaf")")
export SHEAF_PROGRAM="$sheaf" PYTHONPATH="$here/../../publisher/python" PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1
cd "$folder"

env -u SHEAF_SERVER python3 "$here/water.py" >local.log
mv water-stream local-stream

coordinator coordinator "$port" --bootstrap
volunteer liar '' --allow-native examples --lie 100
volunteer first '' --allow-native examples
volunteer second '' --allow-native examples
start killed python3 "$here/water.py"
await killed 'step 2'
kill -9 $!
started=${started% *}
timeout 900 python3 "$here/water.py" >restarted.log

sort local.log >want
grep -h '^trajectory' killed.log restarted.log | sort -u | diff want - || fail "The energies differ from those of the local run."
cat want
