/**
 * The script with which the image's shell starts a command. As in Apptainer, it does not see the caller's variables, so those of the
 * image outrank them. Its last step adds them (native/container.c).
 */

import { basename } from 'node:path/posix';
import { quote } from 'shlex';
import { variablePairs } from '../../supervisor/primary/image-environment.js';
import type { Options } from '../slurm/options.js';

/** As Apptainer's own, for an error before the program runs. */
export const FATAL = 255;
const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
const RUNSCRIPT = '/.singularity.d/runscript';

/** Apptainer reads an image's scripts in the language of bash, so many use `source`. The words that follow are the script and `$0`. */
export const ENTRY_SHELL = [
  '/bin/sh',
  '-c',
  '[ ! -x /bin/bash ] || exec /bin/bash --norc -c "$@"; exec /bin/sh -c "$@"',
  'sh',
];
/** Apptainer appends the default folders that the `PATH` of a Docker image lacks. */
const READ_VARIABLES = `for drvs_script in /.singularity.d/env/*.sh; do
  [ ! -f "$drvs_script" ] || . "$drvs_script"
  case $drvs_script in */10-docker.sh | */10-docker2singularity.sh)
    for drvs_folder in ${DEFAULT_PATH.replaceAll(':', ' ')}; do
      case :$PATH: in *:$drvs_folder:*) ;; *) PATH=$PATH:$drvs_folder ;; esac
    done ;;
  esac
done`;
/** Apptainer itself interprets the runscript of a Docker image, which keeps variables such as `a.b`. Unlike dash, bash does too. */
const RUN = `[ -x ${RUNSCRIPT} ] || { echo 'apptainer: error: the image has no runscript; use exec' >&2; exit ${FATAL}; }
set -- ${RUNSCRIPT} "$@"
{ read -r drvs_line; read -r drvs_line; } <${RUNSCRIPT} || :
case $drvs_line in OCI_ENTRYPOINT=*) [ ! -x /bin/bash ] || set -- /bin/bash --posix "$@" ;; esac`;
const SHELL = `if [ -n "$drvs_shell" ] && [ -x "$drvs_shell" ]; then set -- "$drvs_shell" "$@"
elif [ -x /bin/bash ]; then export SHELL=/bin/bash; set -- /bin/bash --norc "$@"
else export SHELL=/bin/sh; set -- /bin/sh "$@"; fi`;

interface Entry {
  subcommand: string;
  options: Options;
  image: string;
  directory: string;
  home: string;
  /** These outrank the image's. */
  variables: string[];
  /** For musl: the caller's `LD_PRELOAD`, and the library that must follow it. */
  preloads: [string, string] | undefined;
}

export function entryScript({
  subcommand,
  options,
  image,
  directory,
  home,
  variables,
  preloads,
}: Entry): string {
  const isLiteral = options.has('no-eval');
  const own = ['APPTAINER', 'SINGULARITY'].flatMap((prefix) => [
    `${prefix}_CONTAINER=${image}`,
    `${prefix}_NAME=${basename(image)}`,
    ...(isLiteral ? [`${prefix}_NO_EVAL=1`] : []),
  ]);
  const given = variablePairs(variables).map(([name, text]) => {
    const value = isLiteral ? quote(text) : `"${text.replaceAll('"', '\\"')}"`;
    if (name === 'PREPEND_PATH') return `PATH=${value}:$PATH`;
    return name === 'APPEND_PATH' ? `PATH=$PATH:${value}` : `${name}=${value}; export ${name}`;
  });
  const enter = `cd ${quote(directory)} || exit ${FATAL}`;
  return [
    `export ${[...own, `HOME=${home}`, `PATH=${DEFAULT_PATH}`, 'PS1=Apptainer> '].map(quote).join(' ')}`,
    enter,
    options.has('no-umask') && 'umask 022',
    READ_VARIABLES,
    enter,
    ...given,
    `[ -z "\${DRVS_DRIVER_PATH-}" ] || export LD_LIBRARY_PATH="\${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}$DRVS_DRIVER_PATH"`,
    preloads &&
      `LD_PRELOAD=\${LD_PRELOAD-${quote(preloads[0])}}; export LD_PRELOAD="\${LD_PRELOAD:+$LD_PRELOAD:}${preloads[1]}"`,
    subcommand === 'run' && RUN,
    subcommand === 'shell' && `drvs_shell=${quote(options.get('shell') ?? '')}\n${SHELL}`,
    'exec /.drvs/bin/drvs-init container-command "$@"',
  ]
    .filter(Boolean)
    .join('\n');
}
