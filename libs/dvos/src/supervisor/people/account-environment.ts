import { homeOf, TaskAccount } from '@drvs/contracts';

/** The variables whose defaults name files in the home of the shared account. */
const HOME_VARIABLES = [
  'HOME',
  'PATH',
  'OMPI_MCA_mca_base_param_files',
  'JUPYTERLAB_WORKSPACES_DIR',
  'JUPYTER_RUNTIME_DIR',
];

/** Adapts a default that names the shared account's home, or a hidden file in it. */
export const inHomeOf = (account: TaskAccount | undefined, value: string): string =>
  value.replace(/^\/home(?=\/\.|$)/, () => homeOf(account));

/** Adapts default variables to a personal account. */
export function forAccount(
  env: Record<string, string>,
  account: TaskAccount | undefined,
): Record<string, string> {
  if (account === undefined) return env;
  const home = homeOf(account);
  const moved = HOME_VARIABLES.filter((name) => name in env).map((name) => [
    name,
    inHomeOf(account, env[name]!),
  ]);
  return {
    ...env,
    ...Object.fromEntries(moved),
    ...('USER' in env && { USER: account.name, LOGNAME: account.name, DRVS_HOME: home }),
  };
}
