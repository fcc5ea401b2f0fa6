/**
 * The shell functions `conda` and `module`, which switch between the DRVM's software environments. They work in bash,
 * zsh and dash, also under `set -eu`. A real conda gets all that is not about those environments, and a real `module` stays.
 */
import { PRINT_LISTED_VARIABLES } from '../host/environments/micromamba.js';
import {
  ACTIVATE_PROGRAM,
  BASH_SETUP,
  CONDA_FOLDER,
  PATH_ANCHOR,
  SHELL_COMMANDS,
} from '../supervisor/primary/software-environment.js';

/** It precedes an activated environment in the PATH. Its last slash tells it from the entry that was there before. */
const SLURM_FOLDER = PATH_ANCHOR.replace(':', '/');
const FRONT = `\${DRVS_ENVIRONMENT_PATH:-$DRVS_ENVIRONMENT/bin}`;
const END = `\${DRVS_ENVIRONMENT_PATH_END:+:$DRVS_ENVIRONMENT_PATH_END}`;

/** See environment-activator.ts. native/activation.c names it too. */
export const ACTIVATOR = '/etc/drvs/activate.bash';
/** Makes the activator's changes in any shell. @param words its arguments */
export const applyActivator = (words: string): string => `eval "$(/bin/bash -p ${ACTIVATOR} shell ${words})"`;

/** Takes the entries of the active environment out of the PATH. A task's own copies of them stay. */
export const LEAVE_PATH = `PATH=:$PATH:
drvs_entries=:\${DRVS_ENVIRONMENT_PATH:-\${DRVS_ENVIRONMENT:-/nonexistent}/bin}:
case $PATH in *"$drvs_entries"*) PATH=\${PATH%%"$drvs_entries"*}:\${PATH#*"$drvs_entries"} ;; esac
drvs_entries=:\${DRVS_ENVIRONMENT_PATH_END:-/nonexistent}:
case $PATH in *"$drvs_entries"*) PATH=\${PATH%"$drvs_entries"*}:\${PATH##*"$drvs_entries"} ;; esac
unset drvs_entries
PATH=\${PATH#:}
PATH=\${PATH%:}`;

/** Puts the entries of the active environment into the PATH, after the person's own. */
export const ENTER_PATH = `case $PATH in
  *${PATH_ANCHOR}*) PATH=\${PATH%%${PATH_ANCHOR}*}${PATH_ANCHOR}${FRONT}:\${PATH#*${PATH_ANCHOR}}${END} ;;
  *) PATH=${FRONT}:$PATH${END} ;;
esac`;

/** An image's /etc/profile may have reset the PATH. */
const FIND_COMMANDS = `case :$PATH: in *:${CONDA_FOLDER}/bin:*) ;; *) PATH=$PATH:${CONDA_FOLDER}/bin ;; esac`;

/**
 * Defines `__drvs_leave`. DRVS_ENVIRONMENT_VARIABLES names the variables that it restores, from DRVS_FORMER_NAME. A task's
 * first activation also records its results, in DRVS_SET_NAME, since what the person has set after it must stay.
 */
export const LEAVE_FUNCTIONS = `__drvs_remove_from_path() {
  PATH=:$PATH:
  while [ "\${PATH#*:"$1":}" != "$PATH" ]; do PATH=\${PATH%%:"$1":*}:\${PATH#*:"$1":}; done
  PATH=\${PATH#:}
  PATH=\${PATH%:}
}

# Sources the packages' scripts in the folder $1, in conda's order. $2: \`-r\` reverses that.
__drvs_source() {
  local __folder="$DRVS_ENVIRONMENT/etc/conda/$1" __flags="$-" __outer="\${CONDA_PREFIX-}" __scripts __file __failure=0
  [ -d "$__folder" ] || return 0
  __scripts="$(LC_ALL=C QUOTING_STYLE=literal command ls $2 "$__folder")
"
  # Many scripts read variables that are not set.
  set +u --
  export CONDA_PREFIX="$DRVS_ENVIRONMENT"
  while [ -n "$__scripts" ]; do
    __file=\${__scripts%%"
"*}
    __scripts=\${__scripts#"$__file"?}
    case $__file in *.sh) . "$__folder/$__file" || __failure=$? ;; esac
  done
  CONDA_PREFIX=$__outer
  case $__flags in *u*) set -u ;; esac
  case $__flags in *e*) return $__failure ;; esac
}

# Whether the person has changed the variable $1 since the task's first activation.
__drvs_is_changed() {
  eval "[ -n \\"\\\${DRVS_SET_$1+set}\\" ] && [ \\"\\\${$1-}\\" != \\"\\$DRVS_SET_$1\\" ]"
}

__drvs_leave() {
  [ -n "\${DRVS_ENVIRONMENT-}" ] || return 0
  local __name __prefix="\${CONDA_PREFIX-}"
  [ -z "\${DRVS_ENVIRONMENT_SOURCED-}" ] || __drvs_source deactivate.d -1r || return
${LEAVE_PATH}
  __drvs_remove_from_path "$DRVS_ENVIRONMENT/bin"
  __drvs_remove_from_path ${SLURM_FOLDER}
  eval "set -- \${DRVS_ENVIRONMENT_VARIABLES-}"
  for __name; do
    # The person's own conda may have set these since.
    case $__name in CONDA_PREFIX | CONDA_DEFAULT_ENV) [ "$__prefix" = "$DRVS_ENVIRONMENT" ] || continue ;; esac
    __drvs_is_changed "$__name" || eval "unset $__name; [ -z \\"\\\${DRVS_FORMER_$__name+set}\\" ] || export $__name=\\"\\$DRVS_FORMER_$__name\\""
    unset "DRVS_FORMER_$__name" "DRVS_SET_$__name"
  done
  [ "\${CONDA_PREFIX-}" != "$DRVS_ENVIRONMENT" ] || unset CONDA_PREFIX
  unset DRVS_ENVIRONMENT DRVS_ENVIRONMENT_VARIABLES
}
`;

/** Every bash reads it, so defining the functions starts no process. */
export const SHELL_FUNCTIONS = `# \`conda\` and \`module\` for the software environments of DRVS.
__drvs_names() {
  (cd ${CONDA_FOLDER}/envs 2>/dev/null && ls)
}

__drvs_has() {
  case $1 in '' | *[!a-z0-9-]*) return 1 ;; esac
  [ -r "${CONDA_FOLDER}/envs/$1" ]
}

__drvs_unknown() {
  echo "$1: this DRVM has no environment $2. It has: $(__drvs_names | tr '\\n' ' ')" >&2
  echo "Choose one of those, or ask an administrator to build it." >&2
  return 1
}

${LEAVE_FUNCTIONS}
# $1: a name, or nothing for no environment. $2: \`first\` activates it as at the start of a task.
__drvs_enter() {
  [ -n "$1" ] || { __drvs_leave; return; }
  local __name="$1" __place="\${2-}" __variable __listed= __names=' '
  __drvs_has "$1" || __drvs_unknown drvs "$1" || return
  . "${CONDA_FOLDER}/envs/$1"
  if [ ! -d "$1/conda-meta" ]; then
    echo "drvs: the environment $__name is not installed in the storage pool. Ask an administrator to repair it." >&2
    return 1
  fi
  [ "$__name" = "$(cat ${CONDA_FOLDER}/default)" ] || ${ACTIVATE_PROGRAM} "$__name" || return
  if [ -n "$__place" ]; then __drvs_leave && ${applyActivator('"$@"')}; return; fi
  [ ! -d "$1/etc/conda/env_vars.d" ] || __listed=$(PATH=$1/bin:$PATH; python3 -I -c '${PRINT_LISTED_VARIABLES}' "$1") || return
  __drvs_leave || return
  export DRVS_ENVIRONMENT="$1"
  shift
  eval "set -- $__listed"' "$@"' DRVS_ENVIRONMENT_SOURCED=1
  for __variable; do
    __name=\${__variable%%=*}
    case $__names in *" $__name "*) ;; *)
      eval "unset DRVS_FORMER_$__name DRVS_SET_$__name; [ -z \\"\\\${$__name+set}\\" ] || export DRVS_FORMER_$__name=\\"\\$$__name\\""
      __names="$__names$__name "
    esac
    export "$__variable"
  done
  export DRVS_ENVIRONMENT_VARIABLES="$__names"
  PATH=${SLURM_FOLDER}:$DRVS_ENVIRONMENT/bin:$PATH
  __drvs_source activate.d -1
}

# DRVS_ENVIRONMENT_STACK has the names to which \`conda deactivate\` returns, each followed by a colon.
__drvs_activate() {
  local __former="\${DRVS_ENVIRONMENT_NAME-}"
  __drvs_enter "$1" || return
  [ "$1" != "$__former" ] || [ -z "\${DRVS_ENVIRONMENT_STACK-}" ] || return 0
  export DRVS_ENVIRONMENT_STACK="$__former:\${DRVS_ENVIRONMENT_STACK-}"
}

__drvs_deactivate() {
  local __stack="\${DRVS_ENVIRONMENT_STACK:-:}"
  export DRVS_ENVIRONMENT_STACK="\${__stack#*:}"
  if [ -n "$DRVS_ENVIRONMENT_STACK" ]; then __drvs_enter "\${__stack%%:*}"; else __drvs_enter "\${__stack%%:*}" first; fi
}

__drvs_reset() {
  while [ -n "\${DRVS_ENVIRONMENT_STACK-}" ]; do __drvs_deactivate || return; done
}

# A login keeps the environment that was activated before it, although /etc/profile may have reset the PATH.
__drvs_keep() {
  [ -n "\${DRVS_ENVIRONMENT_STACK-}" ] || return 1
  case :$PATH: in *:"\${DRVS_ENVIRONMENT-}"/bin:*) ;; *) __drvs_enter "\${DRVS_ENVIRONMENT_NAME-}" ;; esac
}

# Prints the path of the person's or the site's conda, if there is one.
__drvs_own_conda() (
  unset -f conda
  __drvs_remove_from_path ${CONDA_FOLDER}/bin
  for each in "\${CONDA_EXE-}" "$(command -v conda || true)" ~/miniforge3/bin/conda ~/miniconda3/bin/conda ~/anaconda3/bin/conda; do
    if [ -f "$each" ] && [ -x "$each" ]; then echo "$each"; break; fi
  done
)

# $1: that conda, or nothing. Its environments win over ours of the same names.
__drvs_serves() {
  [ -z "$1" ] || { __drvs_has "$2" && ! "$1" shell.posix activate "$2" >/dev/null 2>&1; }
}

__drvs_through() {
  local __own="$1" __script
  shift
  __script=$(PS1="\${PS1-}" "$__own" shell.posix "$@") || return
  eval "$__script"
}

__drvs_conda_activate() {
  case $1 in
    base) __drvs_activate "$(cat ${CONDA_FOLDER}/default)" ;;
    "\${DRVS_ENVIRONMENT:-/}") __drvs_activate "\${DRVS_ENVIRONMENT_NAME-}" ;;
    *) if __drvs_has "$1"; then __drvs_activate "$1"; else __drvs_unknown conda "$1"; fi ;;
  esac
}

# $1: \`name\` prints the environment that the options name, and \`run\` runs the command. Then conda's arguments.
__drvs_conda_run() (
  __mode=$1 __name=
  shift 2
  while :; do
    case \${1-} in
      -n | --name | -p | --prefix) __name=\${2-}; shift 2 || exit ;;
      --name=* | --prefix=*) __name=\${1#*=}; shift ;;
      --no-capture-output | --live-stream | -s) shift ;;
      --) shift; break ;;
      *) break ;;
    esac
  done
  if [ "$__mode" = name ]; then echo "$__name"; exit; fi
  [ -z "$__name" ] || __drvs_conda_activate "$__name" || exit
  exec "$@"
)

__drvs_conda() {
  local __own __name
  __own=$(__drvs_own_conda)
  case \${1-} in
    activate)
      __name=\${2:-base}
      if ! __drvs_serves "$__own" "$__name"; then __drvs_reset && __drvs_through "$__own" "$@"; else __drvs_conda_activate "$__name"; fi
      return ;;
    deactivate)
      if [ -z "$__own" ] || [ "\${CONDA_PREFIX-}" = "\${DRVS_ENVIRONMENT:-/}" ]; then __drvs_deactivate; else __drvs_through "$__own" "$@"; fi
      return ;;
    run)
      if __drvs_serves "$__own" "$(__drvs_conda_run name "$@")"; then __drvs_conda_run run "$@"; else "$__own" "$@"; fi
      return ;;
  esac
  local IFS=' '
  case $* in
    'shell.bash hook' | 'shell.zsh hook' | 'shell.posix hook' | 'shell.dash hook' | 'shell.sh hook')
      [ -z "$__own" ] || "$__own" "$@" || return
      printf '\\n%s\\n' '. ${SHELL_COMMANDS}; conda() { __drvs_conda "$@"; }'
      return ;;
  esac
  if [ -n "$__own" ]; then
    "$__own" "$@" || return
    case \${1-} in install | update | upgrade | remove | uninstall) __drvs_through "$__own" reactivate ;; esac
    return
  fi
  case $* in
    init | 'init '*) ;;
    'info --base') echo ${CONDA_FOLDER} ;;
    'env list' | 'info --envs' | 'info -e')
      __drvs_names | while read -r __name; do
        . "${CONDA_FOLDER}/envs/$__name"
        printf '%-24s %1s %s\\n' "$__name" "$([ "$__name" != "\${DRVS_ENVIRONMENT_NAME-}" ] || echo '*')" "$1"
      done ;;
    list)
      [ -z "\${DRVS_ENVIRONMENT-}" ] || ls "$DRVS_ENVIRONMENT/conda-meta" | sed -n 's/^\\(.*\\)-\\(.*\\)-\\(.*\\)\\.json$/\\1 \\2 \\3/p' ;;
    *)
      echo "conda: DRVS provides only activate, deactivate, run, list and env list, for its read-only environments." >&2
      echo "Add packages with pip install, ask an administrator to change the environment, or install your own conda." >&2
      return 1 ;;
  esac
}

__drvs_load() {
  if __drvs_has "$1"; then
    if [ -n "\${DRVS_ENVIRONMENT_STACK-}" ] && [ "\${DRVS_ENVIRONMENT_NAME:-$1}" != "$1" ]; then
      echo "module: $1 replaces $DRVS_ENVIRONMENT_NAME, since only one environment is active at a time" >&2
      __drvs_reset || return
    fi
    __drvs_activate "$1"
    return
  fi
  case $1 in
    [Aa]naconda* | [Mm]iniconda* | [Mm]iniforge* | [Mm]ambaforge* | conda | conda/*)
      echo "module: $1 loads no packages here; conda activate works without it" >&2 ;;
    *) __drvs_unknown module "$1" ;;
  esac
}

__drvs_module() {
  local __action __name
  while [ "\${1#-}" != "$1" ]; do shift; [ $# -gt 0 ] || set -- help; done
  __action=$1
  shift
  case $__action in
    load | add) for __name; do __drvs_load "$__name" || return; done ;;
    try-load) for __name; do ! __drvs_has "$__name" || __drvs_load "$__name" || return; done ;;
    unload | rm | del) for __name; do while [ "$__name" = "\${DRVS_ENVIRONMENT_NAME:-/}" ]; do __drvs_deactivate || return; done; done ;;
    swap | switch) __drvs_module unload "\${1-}" && __drvs_load "\${2-}" ;;
    purge | reset) __drvs_reset ;;
    is-loaded) [ "\${1-}" = "\${DRVS_ENVIRONMENT_NAME:-/}" ] ;;
    list)
      if [ -z "\${DRVS_ENVIRONMENT_NAME-}" ]; then echo 'No modules loaded'; else printf 'Currently Loaded Modules:\\n  1) %s\\n' "$DRVS_ENVIRONMENT_NAME"; fi >&2 ;;
    avail | av | spider) __drvs_names | { grep -F -- "\${1-}" || true; } >&2 ;;
    *)
      echo 'module: DRVS provides only load, try-load, unload, swap, purge, is-loaded, list and avail, for its environments.' >&2
      [ "$__action" = help ] ;;
  esac
}

if [ -z "\${BASH_VERSION-}" ] || ! declare -F conda >/dev/null; then
  conda() { __drvs_conda "$@"; }
fi
if [ -n "\${MODULESHOME-}" ]; then
  case :\${MODULEPATH-}: in *:${CONDA_FOLDER}/modules:*) ;; *) export MODULEPATH="\${MODULEPATH:+$MODULEPATH:}${CONDA_FOLDER}/modules" ;; esac
fi
if ! command -v module >/dev/null; then
  module() {
    # A shell other than bash does not inherit the site's function.
    if [ -x "\${LMOD_CMD-}" ]; then eval "$("$LMOD_CMD" sh "$@")"; else __drvs_module "\${@:-help}"; fi
  }
fi
${FIND_COMMANDS}
[ "\${BASH_ENV-}" = ${BASH_SETUP} ] || export DRVS_BASH_ENV="\${BASH_ENV-}" BASH_ENV=${BASH_SETUP}
`;
