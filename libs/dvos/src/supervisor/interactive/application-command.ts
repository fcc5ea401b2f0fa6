/** The commands and variables with which applications start. */

import { createHash } from 'node:crypto';
import { APPLICATIONS, APPLICATIONS_FOLDER, type ApplicationName } from '@drvs/contracts';
import { forAccount, inHomeOf } from '../people/account-environment.js';
import type { Parts } from '../primary/parts.js';
import { jupyterPath } from '../primary/software-environment.js';
import type { TaskRequest } from '../primary/task.js';
import { networkNotice } from './network-notice.js';

function personalEnvironment(name: ApplicationName, user: string): Record<string, string> {
  // A token without an owner acts under its own name, which can be any text.
  const folder = /^\w[\w.+@-]*$/.test(user) ? user : createHash('sha256').update(user).digest('hex');
  const parents = Object.entries(APPLICATIONS[name].personalFolders ?? {});
  return Object.fromEntries(parents.map(([variable, parent]) => [variable, `${parent}/${folder}`]));
}

/** Runs the pool's copy of a Python application without the packages in `~/.local`. */
export function withoutUserPackages(name: ApplicationName): string[] {
  const [program, ...args] = APPLICATIONS[name].argv;
  const folder = `${APPLICATIONS_FOLDER}/${name}/bin`;
  return [`${folder}/python`, '-s', `${folder}/${program}`, ...args];
}

/** The user's or the image's own program comes first in the PATH. */
export function builtInCommand(
  { people, launcher, spec }: Parts<'people' | 'launcher' | 'spec'>,
  name: ApplicationName,
  user: string,
  words: readonly string[],
): Pick<TaskRequest, 'argv' | 'env'> {
  const account = people.accountOf(user);
  const defaults = launcher.defaultEnvironment(user);
  return {
    argv: words.map((word) => inHomeOf(account, word)),
    env: {
      ...forAccount(personalEnvironment(name, user), account),
      ...networkNotice(spec(), `Network, when ${APPLICATIONS[name].title} started`),
      JUPYTER_PATH: [jupyterPath(spec().linux?.environment), defaults.JUPYTER_PATH].filter(Boolean).join(':'),
      PATH: `${defaults.PATH}:${APPLICATIONS[name].programFolder ?? `${APPLICATIONS_FOLDER}/${name}/bin`}`,
    },
  };
}
