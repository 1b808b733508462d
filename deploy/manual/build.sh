#!/bin/sh
# Builds the manual as a static site with navigation and search. It needs Python 3.11 or later, with venv.
# A broken link, or a page that docs/README.md does not list, is an error.
#
#   deploy/manual/build.sh [DIRECTORY]     the default is dist/manual
set -eu

here=$(cd "$(dirname "$0")" && pwd)
root=${here%/deploy/manual}
tools=${XDG_CACHE_HOME:-$HOME/.cache}/sheaf/manual

[ -x "$tools/bin/pip" ] || python3 -m venv --clear "$tools"
"$tools/bin/pip" install --quiet --disable-pip-version-check --no-compile --requirement "$here/requirements.txt"
"$tools/bin/sphinx-build" --fail-on-warning --fresh-env --conf-dir "$here" --doctree-dir "$tools/pages" \
	"$root/docs" "${1:-$root/dist/manual}"
