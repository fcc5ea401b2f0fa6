/**
 * The files through which `conda activate NAME` and `module load NAME` work in tasks. The folder looks like conda's own,
 * since scripts source files below `conda info --base`.
 *
 *     /etc/drvs/conda/bin/                       last in the PATH
 *                     etc/profile.d/conda.sh     the shell functions
 *                     envs/NAME                  sets the shell's arguments to the prefix and the variables that precede its scripts
 *                     modules/NAME/drvs          for the site's Lmod or Environment Modules
 *                     default                    the name of the DRVM's own environment
 *                     recorded                   sets the arguments to its prefix and the variables with which tasks start
 */

import { chmodSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { BUILD_HOME, type EnvironmentSpec, environmentPrefix } from '@drvs/contracts';
import { replaceSetting } from '../supervisor/init/settings.js';
import {
  ACTIVATE_PROGRAM,
  BASH_SETUP,
  CONDA_FOLDER,
  environmentsOf,
  PATH_ANCHOR,
  pathFrontOf,
  SHELL_COMMANDS,
  type SoftwareSpec,
  softwareVariables,
} from '../supervisor/primary/software-environment.js';
import { quoteRecorded, SHELL_FUNCTIONS } from './environment-shell.js';

export const DEFINE_COMMANDS = `[ ! -r ${SHELL_COMMANDS} ] || . ${SHELL_COMMANDS}\n`;

/** In a virtual environment's `bin`, `source NAME` means the file there, which bash looks for only after the PATH. */
const sourced = (
  name: string,
): string => `if [ $# = 0 ] && [ -f ./${name} ] && [ "$PWD" != ${CONDA_FOLDER}/bin ]; then
  . ./${name}
else
  . ${SHELL_COMMANDS}
  __drvs_conda ${name} "$@"
fi
`;

/** As conda's own `run`, it prefers bash, which some activation scripts need. */
const PROGRAM = `#!/bin/sh
[ -n "\${BASH_VERSION-}" ] || [ ! -x /bin/bash ] || exec /bin/bash "$0" "$@"
. ${SHELL_COMMANDS}
case \${1-} in activate | deactivate)
  [ "$1 \${2-}" != "activate \${CONDA_DEFAULT_ENV:-/}" ] || exit 0
  echo "conda: this shell has no function conda. First run: . ${SHELL_COMMANDS}" >&2
  exit 1
esac
__drvs_conda "$@"
`;

const tclQuoted = (text: string): string =>
  `"${text.replace(/[\\"$[\]{}]/g, '\\$&').replaceAll(BUILD_HOME, '$$env(HOME)')}"`;

const settingArguments = (words: readonly string[]): string =>
  `set -- ${words.map(quoteRecorded).join(' ')}\n`;

function declaredArguments({ name, version, declaredVariables = [] }: EnvironmentSpec): string {
  const prefix = environmentPrefix(version!);
  return settingArguments([
    prefix,
    ...declaredVariables,
    `CONDA_PREFIX=${prefix}`,
    `CONDA_DEFAULT_ENV=${name}`,
    `DRVS_ENVIRONMENT_NAME=${name}`,
    'DRVS_ENVIRONMENT_SOURCED=1',
  ]);
}

const recordedArguments = (environment: EnvironmentSpec | undefined): string =>
  settingArguments(
    environment?.version ? [environmentPrefix(environment.version), ...environment.variables] : [],
  );

/** It lies on top of the active environment, as modules do, so it leaves DRVS's record of that alone. */
function moduleFileOf(environment: EnvironmentSpec): string {
  const variables = softwareVariables(environment);
  const settings = Object.entries(variables)
    .filter(([name]) => !name.startsWith('DRVS_'))
    .map(([name, value]) => `$set ${name} ${tclQuoted(value)}\n`);
  const end = variables.DRVS_ENVIRONMENT_PATH_END;
  return `#%Module
module-whatis "The software environment ${environment.name} of DRVS"
if {[module-info mode load] && ![file isdirectory ${variables.DRVS_ENVIRONMENT}/conda-meta]} {
  error "the environment ${environment.name} is not installed in the storage pool"
}
if {[module-info mode load]} { exec -ignorestderr ${ACTIVATE_PROGRAM} ${environment.name} }
set set [expr {[info commands pushenv] eq "" ? "setenv" : "pushenv"}]
${settings.join('')}prepend-path PATH ${tclQuoted(PATH_ANCHOR + pathFrontOf(variables))}
${end ? `append-path PATH ${tclQuoted(end)}\n` : ''}`;
}

/** @param settings the tasks' `/etc/drvs` */
export function writeEnvironmentCommands(settings: string, spec: SoftwareSpec | undefined): void {
  const chain = `[ ! -r "\${DRVS_BASH_ENV-}" ] || . "$DRVS_BASH_ENV"\n`;
  replaceSetting(join(settings, basename(BASH_SETUP)), chain + DEFINE_COMMANDS);
  const folder = join(settings, basename(CONDA_FOLDER));
  const environments = environmentsOf(spec);
  // Scripts test for `conda` and `module` before they use or install them, so no stand-in may remain.
  if (environments.length === 0) {
    rmSync(folder, { recursive: true, force: true });
    return;
  }
  const modules = environments.map(({ name }) => `modules/${name}`);
  for (const path of ['', 'bin', 'etc', 'etc/profile.d', 'envs', 'modules', ...modules]) {
    mkdirSync(join(folder, path), { recursive: true });
    chmodSync(join(folder, path), 0o755);
  }
  replaceSetting(join(folder, 'default'), spec?.environment?.name ?? '');
  replaceSetting(join(folder, 'recorded'), recordedArguments(spec?.environment));
  for (const each of environments) {
    replaceSetting(join(folder, 'envs', each.name), declaredArguments(each));
    // Lmod ranks this version below any number, so a module of the site with the same name stays the default.
    replaceSetting(join(folder, 'modules', each.name, 'drvs'), moduleFileOf(each));
  }
  for (const path of ['envs', 'modules'])
    for (const name of readdirSync(join(folder, path)))
      if (!environments.some((each) => each.name === name))
        rmSync(join(folder, path, name), { recursive: true });
  replaceSetting(join(folder, SHELL_COMMANDS.slice(CONDA_FOLDER.length)), SHELL_FUNCTIONS);
  for (const name of ['activate', 'deactivate']) replaceSetting(join(folder, 'bin', name), sourced(name));
  replaceSetting(join(folder, 'bin/conda'), PROGRAM);
  chmodSync(join(folder, 'bin/conda'), 0o755);
}

/** `sh`, which also runs `sbatch --wrap`, reads no BASH_ENV. @returns what precedes the path of a job's script in its command */
export function shellOfScript(script: Buffer, spec: SoftwareSpec | undefined): string[] {
  const match = /^#! ?(\/bin\/sh|\/usr\/bin\/sh|\/usr\/bin\/env sh)( -[eux]+)? *\n/.exec(
    script.toString('latin1', 0, 64),
  );
  if (match === null || environmentsOf(spec).length === 0) return [];
  const options = match[2] ? `set${match[2]}; ` : '';
  return [...match[1]!.split(' '), '-c', `${DEFINE_COMMANDS}${options}. "$0"`];
}
