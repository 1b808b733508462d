# shellcheck shell=bash disable=SC2317,SC2329
# Every Bash in an imported Slurm task reads this file first. It stands in for the cluster's commands, and records
# failures in $SHEAF_FAILURES. A script that ends with "echo done" always succeeds under Slurm, but here a program may fail
# only because the task lacks something that the cluster has, and that must not pass for a result.
#
# The script shares this shell, so nothing here may change its variables, including $_ and BASH_REMATCH.

# The environment's own scripts, such as R's, handle their failures themselves.
case $0 in /opt/env/* | /bin/* | /usr/*) [[ $0 == */bash ]] || { unset -f command_not_found_handle; return 0; } ;; esac

# _sheaf_fail STATUS MESSAGE fails the task, and ends this shell.
_sheaf_fail() {
  echo "sheaf: $2" >>"$SHEAF_FAILURES"
  exit "$1"
}

# This also reaches the shells that programs start. A library that only looks for a command hides the complaint.
command_not_found_handle() {
  [[ /dev/stderr -ef /dev/null ]] || _sheaf_fail 127 "$1: command not found"
  return 127
}
export -f command_not_found_handle _sheaf_fail

# _sheaf_judge STATUS COMMAND fails the task, unless the status is an answer or the script expects it.
_sheaf_judge() {
  case ${2##*/}:$1 in
  *:127) _sheaf_fail 127 "$2: command not found" ;;
  *:141 | *grep:1 | expr:1 | diff:1 | cmp:1 | test:1 | which:* | mkdir:1 | rm:1 | rmdir:1 | chmod:1) return 0 ;;
  esac
  local frame=1 line=
  while [[ ${BASH_SOURCE[frame]-} == "${BASH_SOURCE[0]}" ]]; do ((frame++)); done
  local file=${BASH_SOURCE[frame]-script} number=${BASH_LINENO[frame - 1]}
  # shellcheck disable=SC2162 # a backslash continues the line
  [[ ! -f $file ]] || IFS= read line < <(command -p tail -n "+$number" "$file") || :
  case $2:$line in
  *'|| true'* | *'|| :'* | ls:*/dev/null* | cat:*/dev/null* | find:*/dev/null* | cp:*/dev/null* | mv:*/dev/null*) return 0 ;;
  esac
  _sheaf_fail "$1" "${file##*/}, line $number: $2 failed with exit code $1. A task cannot see the cluster's files: if one is missing, copy it into the project, and refer to it by a relative path. If the command also fails under Slurm, and that is harmless, add \"|| true\" to the line. Then import again."
}

# _sheaf_run runs a program, and judges its status.
_sheaf_run() {
  local _sheaf_status=0 _sheaf_first=
  [[ $1 != *bin/* || -e $1 ]] || set -- "${1##*/}" "${@:2}" # an installation on the cluster
  [[ $1 != */* || ! -f $1 ]] || IFS= read -r -n 64 _sheaf_first <"$1" || :
  [[ $_sheaf_first != '#!'*[/\ ]sh ]] || set -- bash "$@" # sh would not read this file
  case "${1##*/} ${2-} ${3-}" in
  sh\ *) set -- bash "${@:2}" ;;
  python*' -m pip') set -- pip "${@:4}" ;;
  python*' -m venv') return 0 ;;
  python3.*) type -P "$1" >/dev/null || set -- python "${@:2}" ;;
  time\ *) _sheaf_after_options ' -f -o --format --output ' "${@:2}"; return ;;
  esac
  if [[ " $_sheaf_stand_ins " == *" $1 "* ]]; then "$@"; return; fi
  command "$@" || _sheaf_status=$?
  ((_sheaf_status == 0)) || _sheaf_judge "$_sheaf_status" "$1"
  return "$_sheaf_status"
}

# _sheaf_after_options VALUED [OPTION...] COMMAND... runs the command. VALUED lists the options that take the next word.
_sheaf_after_options() {
  local _sheaf_valued=$1
  shift
  while [[ ${1-} == -* ]]; do
    case $1 in --cwd* | --directory* | --env-file*) _sheaf_fail 1 "$1 is not supported; use Bash's cd and export instead." ;; esac
    [[ $_sheaf_valued != *" $1 "* ]] || shift
    shift
  done
  [[ $1 != *.py || $1 == */* ]] || set -- python "$@"
  _sheaf_run "$@"
}

srun() {
  local _sheaf_ranks=${SLURM_NTASKS:-1}
  while [[ ${1-} == -* ]]; do
    case $1 in
    -[AcCJnNpqtw] | --ntasks | --nodes | --cpus-per-task | --mem | --mem-per-cpu | --time | --job-name | --partition | --cpu[-_]bind | --mpi)
      set -- "$1=$2" "${@:3}" ;;
    esac
    case $1 in
    -n* | --ntasks=*) _sheaf_ranks=${1##*[n=]} ;;
    -[oeiD]* | --output* | --error* | --input* | --chdir* | --multi-prog | --export=*=* | --container*)
      _sheaf_fail 1 "srun $1 is not supported; use Bash's redirections, cd and export instead." ;;
    esac
    shift
  done
  [[ $_sheaf_ranks == 1 ]] || _sheaf_fail 1 "srun cannot start $_sheaf_ranks ranks in a task, as for MPI; if one will do, write srun -n 1."
  [[ $1 == */* || ! -f $1 ]] || type -P "$1" >/dev/null || set -- "./$1" "${@:2}" # srun also looks in the current directory
  _sheaf_run "$@"
}

# _sheaf_manager NAME ARGUMENT... skips the subcommands that install, select or list software, which the job's environment replaces.
_sheaf_manager() {
  case $1 in module | ml | activate | deactivate | workon | virtualenv) return 0 ;; esac
  case ${2-} in
  -q* | --quiet | -v | --verbose | --no-*) _sheaf_manager "$1" "${@:3}" ;;
  -n | --name | -p | --prefix) _sheaf_manager "$1" "${@:4}" ;;
  run) _sheaf_after_options ' -n --name -p --prefix --python --project --with ' "${@:3}" ;;
  info) [[ ${3-} != --base ]] || echo "$CONDA_PREFIX" ;;
  activate | deactivate | load | unload | init | shell | shell[.-]* | env | venv | virtualenv* | local | global | rehash | config) ;;
  install | uninstall | create | add | remove | update | upgrade | sync | lock | pip | clean | cache) ;;
  '' | list | find | show | freeze | check | version* | --version | -V) ;;
  *) _sheaf_fail 1 "$1 $2 is not supported; start the program directly, or remove the line, and import again." ;;
  esac
}

# These commands only report on the cluster, so they can be skipped unless the script reads their answer.
_sheaf_report() {
  [[ ! -p /dev/stdout ]] || ((BASH_SUBSHELL == 0)) || _sheaf_fail 1 "$1 has no answer in a task; remove the line that reads it, and import again."
}

_sheaf_stand_ins='srun hostname'
for _sheaf_name in module ml spack conda mamba micromamba activate deactivate workon virtualenv pyenv pip pip3 uv poetry pipenv pixi; do
  eval "$_sheaf_name() { _sheaf_manager $_sheaf_name \"\$@\"; }"
  _sheaf_stand_ins+=" $_sheaf_name"
done
for _sheaf_name in scontrol squeue sacct sstat sinfo seff nvidia-smi lscpu free; do
  eval "$_sheaf_name() { _sheaf_report $_sheaf_name; }"
  _sheaf_stand_ins+=" $_sheaf_name"
done
hostname() { echo sheaf; }

cd() { builtin cd "$@" || { _sheaf_judge 1 cd; return 1; }; }
pushd() { builtin pushd "$@" || { _sheaf_judge 1 pushd; return 1; }; }

# _sheaf_source replaces source for a file that may be missing. Otherwise the builtin must run, since variables that a file
# declares would be local to a function.
_sheaf_source() {
  # shellcheck source=/dev/null
  if [[ -e $1 ]]; then builtin source "$@"; return; fi
  case /$1 in
  */activate | */deactivate | */conda.sh | */mamba.sh | */.bashrc | */.*profile | /*/etc/* | */init/*sh | */setup-env.sh) ;;
  *) _sheaf_judge 1 "source $1"; return 1 ;;
  esac
}

# _sheaf_next moves the next word of a command from $_sheaf_rest to $_sheaf_word, and fails if there is none.
_sheaf_next() {
  local open='' plain char # open is a stack of quotes and brackets
  _sheaf_word=
  while [[ -n $_sheaf_rest ]]; do
    plain=${_sheaf_rest%%[[:space:]\\\'\"\`\(\)\{\}]*}
    char=${_sheaf_rest:${#plain}:1}
    _sheaf_rest=${_sheaf_rest:${#plain}+1}
    _sheaf_word+=$plain
    case ${open: -1}$char in
    ' ') return 0 ;;
    $'\n') _sheaf_rest=; return 0 ;; # a here-document may follow
    "''" | '""' | '``' | '()' | '{}') open=${open%?} ;;
    \'? | \"\') ;;
    *\\) char+=${_sheaf_rest::1}; _sheaf_rest=${_sheaf_rest:1} ;;
    '"(' | *\{) [[ $plain != *\$ ]] || open+=$char ;;
    *[\'\"\`\(]) open+=$char ;;
    esac
    _sheaf_word+=$char
  done
  return 1
}

# _sheaf_expand replaces $_sheaf_word with the first word that it stands for. Bash will expand it again, so this fails if
# the word starts a command that may have an effect. The arguments are those of _sheaf_watch.
_sheaf_expand() {
  [[ $_sheaf_word == *[![:alnum:]_./+-]* ]] || return 0
  [[ $_sheaf_word != *\>* && $_sheaf_word != *\<\(* && $_sheaf_word != *\`*\`*\`* ]] || return 1
  local _sheaf_value
  _sheaf_value=$(
    trap - ERR
    SHEAF_FAILURES=/dev/null
    _sheaf_rest=${_sheaf_word/\`/\$(}
    while [[ $_sheaf_rest =~ (\$\(|\|+|[\;\&]\ )\ *([^\ \(\)\`]+)(.*) ]]; do
      _sheaf_rest=${BASH_REMATCH[3]}
      [[ " $_sheaf_readers " == *" ${BASH_REMATCH[2]} "* || ${BASH_REMATCH[2]}$_sheaf_rest == 'conda info'* ]] || exit 1
    done
    _sheaf_rest=${!#}
    set -- "${@:1:$#-1}"
    : "$_sheaf_rest"
    eval "set -- $_sheaf_word" </dev/null
    echo "${1-}"
  ) || return 1
  _sheaf_word=$_sheaf_value
}
_sheaf_readers='awk basename cat cd cut dirname echo expr grep head ls printf pwd readlink realpath sed sort tail tr type which'

# _sheaf_wrap wraps the program $_sheaf_word in a function, which sees it fail even in a pipeline, a condition or the background.
_sheaf_wrap() {
  if [[ $_sheaf_word == source || $_sheaf_word == . ]]; then
    _sheaf_next && _sheaf_expand "$@" || _sheaf_word=
    unset -f source .
    [[ -e $_sheaf_word || -z $_sheaf_word && $BASH_COMMAND != *conda* && $BASH_COMMAND != */activate* ]] ||
      eval 'function source { _sheaf_source "$@"; }; function . { _sheaf_source "$@"; }'
  elif ! declare -F -- "$_sheaf_word" >/dev/null && ! enable -- "$_sheaf_word"; then
    [[ $_sheaf_word != *[![:alnum:]_./+@:,=-]* ]] ||
      _sheaf_fail 1 "cannot tell which program $_sheaf_word is; put its name in a variable first, without spaces, and import again."
    eval "function $_sheaf_word { _sheaf_run $_sheaf_word \"\$@\"; }"
  fi
}

# _sheaf_watch ARGUMENT... LAST runs before every command, with the script's $@ and $_. It wraps the program, and checks the
# redirections, because no function would run if one of them failed.
_sheaf_watch() {
  [[ $BASH_COMMAND != "${_sheaf_last-}" ]] || return 0 # Bash repeats it on entering a function, and in traps
  _sheaf_last=$BASH_COMMAND
  [[ ${BASH_SOURCE[1]-} != "${BASH_SOURCE[0]}" ]] || return 0
  case $BASH_COMMAND in '[[ '* | '('* | 'for '* | 'case '* | 'select '*) return 0 ;; esac
  local _sheaf_rest="$BASH_COMMAND " _sheaf_word _sheaf_program=
  while [[ -z $_sheaf_program || $_sheaf_rest == *[\<\>]* ]] && _sheaf_next; do
    case ${_sheaf_word#[0-9&]} in
    \<) _sheaf_next
      ! _sheaf_expand "$@" || [[ -e $_sheaf_word ]] || _sheaf_judge 1 "opening $_sheaf_word for input" ;;
    \> | \>\> | \>\|) _sheaf_next
      ! _sheaf_expand "$@" || [[ -n $_sheaf_word && ! -d $_sheaf_word && ($_sheaf_word != ?*/* || -d ${_sheaf_word%/*}) ]] ||
        _sheaf_judge 1 "opening $_sheaf_word for output" ;;
    [\<\>]*) _sheaf_program=none ;;
    *) [[ -z $_sheaf_program && $_sheaf_word != [A-Za-z_]*=* ]] || continue
      [[ $_sheaf_word != [A-Za-z_]*\[* ]] || return 0 # as in a[i + 1]=x
      _sheaf_expand "$@" || :
      _sheaf_program=$_sheaf_word
      [[ -z $_sheaf_program ]] || _sheaf_wrap "$@" ;;
    esac
  done
  return 0
}

# _sheaf_error STATUS STAGES sees the failures that no function does, such as that of a loop's redirection.
_sheaf_error() {
  local name=${BASH_COMMAND%% *}
  case $name in
  *=* | \(* | \[* | test | let | read | return | false | type | hash | command | ulimit | unalias | unset | shopt | shift | kill | wait | eval) ;;
  *) (($2 > 1)) || _sheaf_judge "$1" "$name" ;;
  esac
}

[[ $0 != */.slurm/task.sh ]] || return 0
set -o errtrace -o functrace
trap '_sheaf_error $? ${#PIPESTATUS[@]} "$_"' ERR
trap '{ _sheaf_watch "$@" "$_" || : "$_"; } 2>/dev/null' DEBUG
