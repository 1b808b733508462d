#!/bin/sh
# Builds scikit-learn.
set -eu
# shellcheck source=deploy/python/science/common.sh
. "$RECIPE/science/common.sh"

unpack scikit_learn
PYTHONPATH=$PYTHONPATH:$WORK/scipy/site # for the declarations of BLAS
build_with_meson scikit_learn
