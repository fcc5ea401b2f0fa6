/** They describe the user of the image's builder, not that of tasks. */
const IGNORED = ['HOME', 'USER', 'LOGNAME', 'HOSTNAME'];

/** Splits each `NAME=value`. */
export const variablePairs = (variables: readonly string[] = []): [string, string][] =>
  variables.map((variable) => variable.split(/=(.*)/s, 2) as [string, string]);

/** What an image's variables (`NAME=value`) change in the environment of tasks. The guest commands stay on the PATH. */
export function imageEnvironment(variables: readonly string[] = []): Record<string, string> {
  const pairs = variablePairs(variables);
  const environment = Object.fromEntries(pairs.filter(([name]) => !IGNORED.includes(name)));
  if (environment.PATH)
    environment.PATH = `/home/.local/bin:/.drvs/bin/slurm:${environment.PATH}:/.drvs/bin:/etc/drvs/conda/bin`;
  return environment;
}
