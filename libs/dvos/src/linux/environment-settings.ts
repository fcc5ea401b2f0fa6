/**
 * The files in `/etc/drvs` that activate the DRVM's own software environment: for a task's command, and in its current version
 * for new shells and kernels of a running task.
 */

import { chmodSync, mkdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type EnvironmentSpec, environmentPrefix, KernelName } from '@drvs/contracts';
import { ACTIVATION_SCRIPT, replaceSetting } from '../supervisor/init/settings.js';
import { activationWords, JUPYTER_FOLDER } from '../supervisor/primary/software-environment.js';
import { ACTIVATOR_TEXT } from './environment-activator.js';
import { ACTIVATOR, applyActivator, ENTER_PATH, LEAVE_PATH } from './environment-shell.js';

const KERNELS: Record<KernelName, { title: string; language: string; command: string }> = {
  python3: { title: 'Python 3', language: 'python', command: 'python" -m ipykernel_launcher -f' },
  ir: { title: 'R', language: 'R', command: 'R" --slave -e "IRkernel::main()" --args' },
};

/** For any POSIX shell, also under `set -eu`. It replaces an earlier version, and keeps what precedes that in the PATH. */
function activationScript(environment: EnvironmentSpec | undefined): string {
  if (!environment?.version) return `[ -z "\${DRVS_ENVIRONMENT-}" ] || ${applyActivator('')}\n`;
  return `if [ "\${DRVS_ENVIRONMENT-}" != ${environmentPrefix(environment.version)} ] || [ -n "\${DRVS_ACTIVATION-}" ]; then
  ${applyActivator(activationWords(environment))}
fi
${LEAVE_PATH}
${ENTER_PATH}
`;
}

/** @param folder the tasks' `/etc/drvs` */
export function writeEnvironmentSettings(folder: string, environment: EnvironmentSpec | undefined): void {
  replaceSetting(join(folder, basename(ACTIVATOR)), ACTIVATOR_TEXT);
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
