#!/bin/sh
# Builds pandas.
set -eu
# shellcheck source=deploy/python/science/common.sh
. "$RECIPE/science/common.sh"

unpack pandas
sed -i '/^import versioneer/d' pandas/generate_version.py # a source distribution knows its version
build_with_meson pandas
