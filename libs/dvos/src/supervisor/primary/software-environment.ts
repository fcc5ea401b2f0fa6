/** How tasks find their DRVM's software environment. A task keeps the version with which it has started. */
import { type EnvironmentSpec, environmentPrefix, type LinuxSpec } from '@drvs/contracts';
import { join } from 'shlex';
import { variablePairs } from './image-environment.js';

/** The environment's programs follow this entry of the PATH, so the user's own and the Slurm commands come first. */
export const PATH_ANCHOR = '/.drvs/bin/slurm:';
/** Jupyter's files for the current version, in every task. */
export const JUPYTER_FOLDER = '/etc/drvs/jupyter';

/** What `conda` and `module` need (linux/environment-commands.ts). */
export const CONDA_FOLDER = '/etc/drvs/conda';
export const SHELL_COMMANDS = `${CONDA_FOLDER}/etc/profile.d/conda.sh`;
/** For BASH_ENV. It first reads the file that was named there before, which DRVS_BASH_ENV names. */
export const BASH_SETUP = '/etc/drvs/bash-env.sh';

export type SoftwareSpec = Pick<LinuxSpec, 'environment' | 'otherEnvironments'>;

/** Reports the activation of an environment to the primary (linux/slurm/activate.ts). */
export const ACTIVATE_PROGRAM = '/.drvs/bin/drvs-activate';

/** Those that a shell can activate. */
export const environmentsOf = ({
  environment,
  otherEnvironments = [],
}: SoftwareSpec = {}): EnvironmentSpec[] =>
  [...(environment ? [environment] : []), ...otherEnvironments].filter(({ version }) => version !== null);

/** As a shell's words: the prefix of a built environment, and the variables that precede its packages' scripts. */
export function activationWords({ name, version, declaredVariables = [] }: EnvironmentSpec): string {
  const prefix = environmentPrefix(version!);
  return join([
    prefix,
    ...declaredVariables,
    `CONDA_PREFIX=${prefix}`,
    `CONDA_DEFAULT_ENV=${name}`,
    `DRVS_ENVIRONMENT_NAME=${name}`,
  ]);
}

/**
 * DRVS_ACTIVATION makes the task run the packages' scripts before its command (native/activation.c). Their results replace
 * the build's, which remain only on a node of release 0.5.0, and in an image without bash.
 */
function ownVariables(environment: EnvironmentSpec, base: Record<string, string>): Record<string, string> {
  const prefix = environmentPrefix(environment.version!);
  const built = {
    ...Object.fromEntries(variablePairs(environment.variables)),
    CONDA_PREFIX: prefix,
    CONDA_DEFAULT_ENV: environment.name,
    DRVS_ENVIRONMENT_NAME: environment.name,
  };
  const undoRecord = Object.entries(built).flatMap(([name, value]) => [
    [`DRVS_SET_${name}`, value],
    ...(Object.hasOwn(base, name) ? [[`DRVS_FORMER_${name}`, base[name]]] : []),
  ]);
  return {
    ...built,
    ...Object.fromEntries(undoRecord),
    DRVS_ACTIVATION: activationWords(environment),
    DRVS_ENVIRONMENT_VARIABLES: [...Object.keys(built), 'DRVS_ACTIVATION'].join(' '),
    DRVS_ENVIRONMENT: prefix,
    PATH: base.PATH!.replace(PATH_ANCHOR, `${PATH_ANCHOR}${prefix}/bin:`),
  };
}

/** What the environments change in a task's variables. @param base those variables without them */
export function softwareEnvironment(
  spec: SoftwareSpec | undefined,
  base: Record<string, string>,
): Record<string, string> {
  if (environmentsOf(spec).length === 0) return {};
  return {
    PATH: base.PATH!,
    ...(spec?.environment?.version && ownVariables(spec.environment, base)),
    BASH_ENV: BASH_SETUP,
    ...(base.BASH_ENV && { DRVS_BASH_ENV: base.BASH_ENV }),
  };
}

/** Kernels come from the current version. Extensions of JupyterLab come from the version with which it has started. */
export function jupyterPath(environment: EnvironmentSpec | undefined): string {
  const own = environment?.version ? [`${environmentPrefix(environment.version)}/share/jupyter`] : [];
  return [JUPYTER_FOLDER, ...own].join(':');
}
