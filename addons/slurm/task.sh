#!/bin/bash
# Runs one task of a Slurm array: task.sh INTERPRETER SCRIPT [ARGUMENT...]
#
# The working directory is a copy of the project. /out/cluster stands for the rest of the cluster's file system, and the
# home directory in it has a link to the project.
set -eu
cluster=/out/cluster
project=${SLURM_SUBMIT_DIR#"$cluster"/HOME/}
project=$cluster/HOME/${project%%/*}

rm -f sheaf.lock # the script may number the files in its directory
[[ ! -d cluster ]] || ln -s "$PWD/cluster" $cluster
for path in /HOME/ $SHEAF_CLUSTER_PATHS; do # the script writes to these, so the directories above them must exist
  path=$cluster/${path#[$/]}
  [[ $path == "$cluster"/*/* ]] || path+=/
  mkdir -p "${path%/*}"
done
ln -sT "$PWD" "$project"
mkdir /tmp/job

export HOME=$cluster/HOME USER=nobody LOGNAME=nobody TMPDIR=/tmp/job SLURM_TMPDIR=/tmp/job
export SLURM_JOB_ID=$SLURM_ARRAY_TASK_ID SLURM_JOBID=$SLURM_ARRAY_TASK_ID SLURM_ARRAY_JOB_ID=$SLURM_ARRAY_TASK_MAX
export SLURM_JOB_USER=nobody SLURM_CLUSTER_NAME=sheaf SLURM_JOB_PARTITION=sheaf SLURM_SUBMIT_HOST=sheaf
export SLURM_JOB_NODELIST=sheaf SLURM_NODELIST=sheaf SLURMD_NODENAME=sheaf SLURM_JOB_NUM_NODES=1 SLURM_NNODES=1
export SLURM_NODEID=0 SLURM_PROCID=0 SLURM_LOCALID=0
ranks=${SLURM_NTASKS:-${SLURM_NTASKS_PER_NODE:-}}
[[ -z $ranks ]] || export SLURM_NTASKS=$ranks SLURM_NPROCS=$ranks
export SLURM_TASKS_PER_NODE=${ranks:-1} SLURM_CPUS_ON_NODE=$((${ranks:-1} * ${SLURM_CPUS_PER_TASK:-1}))
export SLURM_JOB_CPUS_PER_NODE=$SLURM_CPUS_ON_NODE
export SHEAF_FAILURES=/tmp/.failures

# expand fills in one of sbatch's file name patterns.
expand() {
  local rest=$1 value
  while [[ $rest =~ ^([^%]*)%([0-9]*)(.)(.*) ]]; do
    case ${BASH_REMATCH[3]} in
    a | j | J) printf -v value "%0${BASH_REMATCH[2]}d" "$SLURM_ARRAY_TASK_ID" ;;
    A) printf -v value "%0${BASH_REMATCH[2]}d" "$SLURM_ARRAY_JOB_ID" ;;
    n | t) value=0 ;;
    x) value=$SLURM_JOB_NAME ;;
    u) value=$USER ;;
    N) value=$SLURMD_NODENAME ;;
    s) value='batch' ;;
    %) value=% ;;
    *) value=%${BASH_REMATCH[3]} ;;
    esac
    printf %s "${BASH_REMATCH[1]}$value"
    rest=${BASH_REMATCH[4]}
  done
  printf %s "$rest"
}

# log creates the file for a pattern and prints its path, but only if every task has its own.
log() {
  [[ $1 =~ %[0-9]*[ajJ] ]] || return 0
  local file
  file=$(realpath -m -- "$(expand "$1")")
  mkdir -p "${file%/*}" && rm -f "$file" && : >"$file" && printf %s "$file"
}

cd "$SLURM_SUBMIT_DIR"
cd "${SLURM_CHDIR:-.}"
[[ -z ${SLURM_INPUT:-} ]] || exec <"$(expand "$SLURM_INPUT")"
output=$(log "${SLURM_OUTPUT:-}")
error=$(log "${SLURM_ERROR:-}")
[[ -z $output || -n ${SLURM_ERROR:-} && $error != "$output" ]] || error=/tmp/.stderr

status=0
(
  [[ -z $output ]] || exec >>"$output"
  [[ -z $error ]] || exec 2>>"$error"
  # shellcheck source=/dev/null
  source /in/.slurm/guard.sh
  BASH_ENV=/in/.slurm/guard.sh exec "$@"
) || status=$?

set +e
[[ ! -f $output ]] || cat "$output"
[[ ! -f $error ]] || cat "$error" >&2
[[ $error != /tmp/.stderr || ! -f $output ]] || cat "$error" >>"$output"
rm -rf "$project" "$HOME"/.[!.]* # programs keep their settings and caches there
[[ ! -L $cluster ]] || rm $cluster
if [[ -s $SHEAF_FAILURES ]]; then
  head -n 1 $SHEAF_FAILURES >&2
  ((status > 0 && status < 63)) || status=1
fi
exit $status
