# shellcheck shell=bash
# Environments, built from real packages on PyPI and conda-forge.

check short requirements "$PYTHON $AGENT $(script_files 'environment*')"
requirements() {
  need_compilers
  step "scripts with requirements, locally and on a cluster"
  tests ./cmd/sheaf -run "$(scripts environment environment_layout environment_links environment_slurm environment_sweep)" -args -long

  step "a function, in the environment that those scripts have built"
  need_sheaf
  SHEAF_PROGRAM=$BUILT/sheaf PYTHONPATH=$PWD/publisher/python env --chdir "$OUTPUT" python3 -B "$PWD/publisher/python/tests/in_environment.py"
}

check long building test:addons/environments/{resolve,layers}
building() {
  need_compilers
  step "resolving and building"
  tests -p 1 ./addons/environments/{resolve,layers} -args -long
}

check long pins test:addons/environments/pins addons/environments/pins
pins() {
  need_compilers
  step "the pins, on this processor and on emulated ones"
  need g++ gfortran
  [ -x "$TOOLS/qemu-x86_64" ] || addons/environments/pins/testdata/qemu.sh "$TOOLS/qemu-x86_64"
  tests ./addons/environments/pins -args -long -qemu "$TOOLS/qemu-x86_64"
}

check long functions "$PYTHON"
functions() {
  need_compilers
  step "Python functions"
  SHEAF_ENVIRONMENTS=1 publisher/python/check.sh -k environment
}

check long examples "$RUNTIME $LIBRARY $AGENT" coordinator/pinned examples/{environments,local.sh,three.sh}
examples() {
  need_compilers
  step "numba, scikit-learn, PyTorch and R, beside a liar"
  local job
  for job in ising search train bootstrap; do # one at a time, to save disk space
    cluster environments DIR "$job"
  done
}

check long models "$PYTHON" examples/models
models() {
  need espeak-ng python3-venv
  need_compilers
  need_sheaf
  step "Hugging Face's quick starts, with models by name"
  SHEAF="$BUILT/sheaf" examples/models/check.sh "$BUILT/models"
}

check long water "$PYTHON $LIBRARY $AGENT" addons/tables/stream.go lab/trials/{stream.go,trajectories.py} examples/{water,local.sh}
water() {
  need_lab
  step "GROMACS as a stream that is killed, beside a liar"
  cluster water DIR
  step "a small stream on simulated hosts, timed"
  PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$PWD/publisher/python "$BUILT/sheaf-lab" bench stream --trajectories 20 --hosts 20 --steps 3 --task 100ms --json | tail -n 1
}
