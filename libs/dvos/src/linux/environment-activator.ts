/**
 * The program that activates the DRVM's own environment for a task, a login or a kernel. It runs the packages' scripts in
 * bash, which many of them need, with its caller's variables, and prints the changes for the caller to make.
 *
 *     bash -p ACTIVATOR shell [WORDS]   prints commands
 *     bash -p ACTIVATOR list            prints `NAME=value` or `NAME` (to unset), each ended by NUL, and then one more NUL
 *
 * WORDS are those of `activationWords`, which `list` takes from DRVS_ACTIVATION. Without them, it only leaves the active environment.
 */
import { activation } from '../host/environments/micromamba.js';
import { ENTER_PATH, LEAVE_FUNCTIONS } from './environment-shell.js';

export const ACTIVATOR_TEXT = `${LEAVE_FUNCTIONS}
# Copies the exported variables into the array $1.
__drvs_snapshot() {
  local __name IFS=$'\\n'
  eval "$1=()"
  for __name in $(compgen -e); do
    case $__name in _ | PWD | OLDPWD | SHLVL) ;; *) eval "$1[$__name]=\\$$__name" ;; esac
  done
}

# Calls $2 with the name of each variable that differs from the array $1.
__drvs_each_change() {
  local __name
  __drvs_snapshot __now
  for __name in "\${!__now[@]}"; do eval "[[ \\\${$1[$__name]+set} && \\\${$1[$__name]} = \\"\\$$__name\\" ]]" || "$2" "$__name"; done
  eval "for __name in \\"\\\${!$1[@]}\\"; do"' [[ \${__now[$__name]+set} ]] || "$2" "$__name"; done'
}

# Moves the scripts' entries out of the PATH, into the variables from which shells restore them.
__drvs_split_path() {
  local __entry __entries __front= __end= __is_past=
  IFS=: read -ra __entries <<<"$PATH"
  for __entry in "\${__entries[@]}"; do
    if [[ :\${__base[PATH]}: = *:"$__entry":* ]]; then __is_past=1
    elif [[ ! $__entry || $__front: = *:"$__entry":* ]]; then continue
    elif [[ $__is_past && $__entry != "$DRVS_ENVIRONMENT/bin" ]]; then __end+=:$__entry
    else __front+=:$__entry
    fi
  done
  export PATH=\${__base[PATH]} DRVS_ENVIRONMENT_PATH=\${__front#:} DRVS_ENVIRONMENT_PATH_END=\${__end#:}
}

__drvs_record() {
  __names+=" $1"
  unset "DRVS_FORMER_$1" "DRVS_SET_$1"
  [[ ! \${__base[$1]+set} ]] || export "DRVS_FORMER_$1=\${__base[$1]}"
  [[ ! \${!1+set} ]] || export "DRVS_SET_$1=\${!1}"
}

__drvs_print() {
  local __quote="'\\\\''"
  case $__format:\${__now[$1]+set} in
    list:set) printf '%s=%s\\0' "$1" "\${!1}" ;;
    list:) printf '%s\\0' "$1" ;;
    shell:set) printf "export %s='%s'\\n" "$1" "\${!1//\\'/$__quote}" ;;
    shell:) printf 'unset %s\\n' "$1" ;;
  esac
}

shopt -u patsub_replacement 2>/dev/null
declare -A __first __base __now __given __appended
__format=$1 __names=
shift
[ "$__format" != list ] || eval "set -- $DRVS_ACTIVATION"
__drvs_snapshot __first
# What the person or their own conda has set stays, and so do the entries that follow an earlier result, such as a GPU driver's libraries.
[[ ! \${DRVS_ENVIRONMENT-} || :$PATH: = *:"$DRVS_ENVIRONMENT"/bin:* ]] || __given[PATH]=$PATH
if [[ ! \${DRVS_ENVIRONMENT-} && \${CONDA_PREFIX-} ]]; then __given+=([CONDA_PREFIX]=$CONDA_PREFIX [CONDA_DEFAULT_ENV]=\${CONDA_DEFAULT_ENV-}); fi
for __name in \${DRVS_ENVIRONMENT_VARIABLES-}; do
  __drvs_is_changed "$__name" && [[ \${!__name+set} ]] || continue
  __earlier=\${__first[DRVS_SET_$__name]}
  if [[ $__earlier && \${!__name} = "$__earlier":* ]]; then
    __appended[$__name]=\${!__name#"$__earlier"}
    export "$__name=$__earlier"
  else
    __given[$__name]=\${!__name}
  fi
done
__drvs_leave </dev/null >&2

if [ $# -gt 0 ]; then
  export DRVS_ENVIRONMENT=$1
  shift
  __drvs_snapshot __base
  __declared=("$@")
  set --
  {
CONDA_PREFIX=$DRVS_ENVIRONMENT
${activation(`"\${__declared[@]}"`, '$PATH')}
  } </dev/null
  set +eu
  __drvs_split_path
  __drvs_each_change __base __drvs_record
  export DRVS_ENVIRONMENT_VARIABLES=$__names
${ENTER_PATH}
fi

for __name in "\${!__given[@]}"; do export "$__name=\${__given[$__name]}"; done
for __name in "\${!__appended[@]}"; do __value=\${!__name-}\${__appended[$__name]}; export "$__name=\${__value#:}"; done
__drvs_each_change __first __drvs_print
[ "$__format" != list ] || printf '\\0'
`;
