/**
 * The files through which `conda activate NAME` and `module load NAME` work in tasks. The folder looks like conda's own,
 * since scripts source files below `conda info --base`.
 *
 *     /etc/drvs/conda/bin/                       last in the PATH
 *                     etc/profile.d/conda.sh     the shell functions
 *                     envs/NAME                  sets the shell's arguments to the prefix and the variables that precede its scripts
 *                     modules/NAME/drvs          for the site's Lmod or Environment Modules
 *                     default                    the name of the DRVM's own environment
 */

import { chmodSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { replaceSetting } from '../supervisor/init/settings.js';
import {
  activationWords,
  BASH_SETUP,
  CONDA_FOLDER,
  environmentsOf,
  SHELL_COMMANDS,
  type SoftwareSpec,
} from '../supervisor/primary/software-environment.js';
import { SHELL_FUNCTIONS } from './environment-shell.js';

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

/** Lmod and Environment Modules have the caller's shell run what a module file prints. The DRVM's own environment outlasts its module. */
const moduleFileOf = (name: string): string => `#%Module
module-whatis "The software environment ${name} of DRVS"
if {[module-info mode load]} {
  if {[module-info shelltype] ne "sh"} { error "the environment ${name} needs bash, zsh or sh" }
  puts stdout {. ${SHELL_COMMANDS}; __drvs_load ${name} || return;}
} elseif {[module-info mode remove]} {
  puts stdout {. ${SHELL_COMMANDS}; [ "\${DRVS_ENVIRONMENT_NAME-}" != ${name} ] || __drvs_reset || return;}
}
`;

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
  for (const each of environments) {
    replaceSetting(join(folder, 'envs', each.name), `set -- ${activationWords(each)}\n`);
    // Lmod ranks this version below any number, so a module of the site with the same name stays the default.
    replaceSetting(join(folder, 'modules', each.name, 'drvs'), moduleFileOf(each.name));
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
