/** How tasks find their DRVM's software environment. A task keeps the version with which it has started. */
import { type EnvironmentSpec, environmentPrefix } from '@drvs/contracts';
import { variablePairs } from './image-environment.js';

/** The environment's programs follow this entry of the PATH, so the user's own and the Slurm commands come first. */
export const PATH_ANCHOR = '/.drvs/bin/slurm:';
/** Jupyter's files for the current version, in every task. */
export const JUPYTER_FOLDER = '/etc/drvs/jupyter';

/** All but the PATH. */
export function softwareVariables(environment: EnvironmentSpec | undefined): Record<string, string> {
  if (!environment?.version) return {};
  const prefix = environmentPrefix(environment.version);
  const own = Object.fromEntries(variablePairs(environment.variables));
  return {
    ...own,
    // A shell or a kernel that changes to another version removes these first.
    DRVS_ENVIRONMENT_VARIABLES: Object.keys(own).join(' '),
    CONDA_PREFIX: prefix,
    DRVS_ENVIRONMENT: prefix,
  };
}

/** What the environment changes in a task's variables. @param path the task's PATH without it */
export function softwareEnvironment(
  environment: EnvironmentSpec | undefined,
  path: string,
): Record<string, string> {
  const variables = softwareVariables(environment);
  if (variables.DRVS_ENVIRONMENT === undefined) return {};
  return {
    ...variables,
    PATH: path.replace(PATH_ANCHOR, `${PATH_ANCHOR}${variables.DRVS_ENVIRONMENT}/bin:`),
  };
}

/** Kernels come from the current version. Extensions of JupyterLab come from the version with which it has started. */
export function jupyterPath(environment: EnvironmentSpec | undefined): string {
  const own = environment?.version ? [`${environmentPrefix(environment.version)}/share/jupyter`] : [];
  return [JUPYTER_FOLDER, ...own].join(':');
}
