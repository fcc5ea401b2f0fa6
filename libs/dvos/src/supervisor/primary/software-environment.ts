/** How tasks find their DRVM's software environment. A task keeps the version with which it has started. */
import { BUILD_HOME, type EnvironmentSpec, environmentPrefix, type LinuxSpec } from '@drvs/contracts';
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

/** All but the PATH. */
export function softwareVariables(environment: EnvironmentSpec | undefined): Record<string, string> {
  if (!environment?.version) return {};
  const prefix = environmentPrefix(environment.version);
  const own = {
    ...Object.fromEntries(variablePairs(environment.variables)),
    CONDA_DEFAULT_ENV: environment.name,
    DRVS_ENVIRONMENT_NAME: environment.name,
  };
  return {
    ...own,
    // A shell or a kernel that changes to another version removes these first.
    DRVS_ENVIRONMENT_VARIABLES: Object.keys(own).join(' '),
    CONDA_PREFIX: prefix,
    DRVS_ENVIRONMENT: prefix,
  };
}

/** The entries of the PATH that precede the image's. @param variables of `softwareVariables` */
export const pathFrontOf = (variables: Record<string, string>): string =>
  variables.DRVS_ENVIRONMENT_PATH ?? `${variables.DRVS_ENVIRONMENT}/bin`;

/** What the environments change in a task's variables. @param image those variables without them */
export function softwareEnvironment(
  spec: SoftwareSpec | undefined,
  image: { PATH: string; BASH_ENV?: string },
  home: string,
): Record<string, string> {
  if (environmentsOf(spec).length === 0) return {};
  const variables = Object.fromEntries(
    Object.entries(softwareVariables(spec?.environment)).map(([name, value]) => [
      name,
      value.split(BUILD_HOME).join(home),
    ]),
  );
  const front = variables.DRVS_ENVIRONMENT ? `${pathFrontOf(variables)}:` : '';
  const path = image.PATH.replace(PATH_ANCHOR, () => PATH_ANCHOR + front);
  return {
    ...variables,
    PATH: [path, variables.DRVS_ENVIRONMENT_PATH_END ?? []].flat().join(':'),
    BASH_ENV: BASH_SETUP,
    ...(image.BASH_ENV && { DRVS_BASH_ENV: image.BASH_ENV }),
  };
}

/** Kernels come from the current version. Extensions of JupyterLab come from the version with which it has started. */
export function jupyterPath(environment: EnvironmentSpec | undefined): string {
  const own = environment?.version ? [`${environmentPrefix(environment.version)}/share/jupyter`] : [];
  return [JUPYTER_FOLDER, ...own].join(':');
}
