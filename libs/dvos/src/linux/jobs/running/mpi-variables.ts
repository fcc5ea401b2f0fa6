/** The variables by which the ranks of a step find the MPI server of their `srun` (native/mpi-server.c). */

/** Also those of an `mpirun` around it, which the libraries would prefer. */
const OF_LAUNCHER =
  /^(PMIX_(NAMESPACE|RANK|SERVER_URI\d*|VERSION|SECURITY_MODE|GDS_MODULE|BFROP_BUFFER_TYPE)|PMI_(FD|PORT|ID|RANK|SIZE))$/;

/** A job or step that a rank starts is not that rank. */
export const isLauncherVariable = (name: string): boolean => OF_LAUNCHER.test(name);

/** @param address of the task that runs `srun`. @param hosts of each rank */
export const mpiServerRequest = (address: string, hosts: readonly string[]): Record<string, string> => ({
  DRVS_STEP_RANKS: [address, ...hosts].join(' '),
});

/** The server replaces these. During an upgrade `srun` may have none, and MPI_Init must then fail rather than run alone. */
export const UNTIL_SERVED = {
  PMIX_SECURITY_MODE: 'retry-after-the-upgrade-of-drvs',
  PMI_PORT: 'retry-after-the-upgrade-of-drvs:1',
  PMI_ID: '0',
};
