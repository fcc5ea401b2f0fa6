/**
 * The files in `/etc/drvs` through which new shells and kernels of a running task get the current version of the
 * DRVM's software environment.
 */

import { chmodSync, mkdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type EnvironmentSpec, KernelName } from '@drvs/contracts';
import { ACTIVATION_SCRIPT, replaceSetting } from '../supervisor/init/settings.js';
import { JUPYTER_FOLDER, softwareVariables } from '../supervisor/primary/software-environment.js';
import { ENTER_PATH, LEAVE_PATH, quoteRecorded } from './environment-shell.js';

const KERNELS: Record<KernelName, { title: string; language: string; command: string }> = {
  python3: { title: 'Python 3', language: 'python', command: 'python" -m ipykernel_launcher -f' },
  ir: { title: 'R', language: 'R', command: 'R" --slave -e "IRkernel::main()" --args' },
};

/** With `eval`, the names are split in zsh too, and whatever IFS is. */
const UNSET_FORMER = `eval "unset DRVS_ENVIRONMENT_VARIABLES \${DRVS_ENVIRONMENT_VARIABLES-}"`;

/** For any POSIX shell, also under `set -eu`. It replaces an earlier version, and keeps what precedes that in the PATH. */
export function activationScript(environment: EnvironmentSpec | undefined): string {
  const variables = softwareVariables(environment);
  const prefix = variables.DRVS_ENVIRONMENT;
  if (prefix === undefined)
    return `${LEAVE_PATH}\n${UNSET_FORMER}\n[ "\${CONDA_PREFIX-}" != "\${DRVS_ENVIRONMENT-}" ] || unset CONDA_PREFIX\nunset DRVS_ENVIRONMENT\n`;
  const exports = Object.entries(variables).map(
    ([name, value]) => `  export ${name}=${quoteRecorded(value)}\n`,
  );
  return `${LEAVE_PATH}
if [ "\${DRVS_ENVIRONMENT-}" != ${prefix} ]; then
  ${UNSET_FORMER}
${exports.join('')}fi
${ENTER_PATH}
`;
}

/** @param folder the tasks' `/etc/drvs` */
export function writeEnvironmentSettings(folder: string, environment: EnvironmentSpec | undefined): void {
  replaceSetting(join(folder, basename(ACTIVATION_SCRIPT)), activationScript(environment));
  const kernels = join(folder, basename(JUPYTER_FOLDER), 'kernels');
  for (const name of KernelName.options) {
    const own = join(kernels, name);
    if (!environment?.kernels.includes(name)) {
      rmSync(own, { recursive: true, force: true });
      continue;
    }
    mkdirSync(own, { recursive: true });
    for (const path of [join(kernels, '..'), kernels, own]) chmodSync(path, 0o755);
    const { title, language, command } = KERNELS[name];
    // Jupyter keeps a kernel's command, so a restart of the kernel finds the current version only through the script.
    const script = `. ${ACTIVATION_SCRIPT}; exec "$DRVS_ENVIRONMENT/bin/${command} "$0"`;
    const kernel = {
      argv: ['/bin/sh', '-c', script, '{connection_file}'],
      display_name: title,
      language,
      metadata: { debugger: name === 'python3' },
    };
    replaceSetting(join(own, 'kernel.json'), JSON.stringify(kernel));
  }
}
