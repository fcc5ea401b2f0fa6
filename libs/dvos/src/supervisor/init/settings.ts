/** The files in `/etc/drvs` and the variables that make Open MPI and GNU parallel use every node of the DRVM. */
import { chmodSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const FOLDER = '/etc/drvs';
/** Login shells and kernels source it to get the current version of the DRVM's software environment. */
export const ACTIVATION_SCRIPT = `${FOLDER}/environment.sh`;
const REMOTE_SHELL = '/.drvs/bin/on-ssh';
/** Divides a task's threads among its ranks (native/mpi-rank.c). PRRTE would cut the text at an equals sign. */
const RANK_STARTER = '/.drvs/bin/drvs-job unset DRVS_MPI_RANK exec';

/** Open MPI 5 leaves the launch to PRRTE, which has its own names for the settings of OPEN_MPI below. */
const PRRTE = {
  prte_default_hostfile: `${FOLDER}/hostfile`,
  plm_ssh_agent: REMOTE_SHELL,
  plm_ssh_no_tree_spawn: '1',
  prte_leave_session_attached: '1',
  prte_keep_fqdn_hostnames: '1',
  prte_do_not_resolve: '1',
  odls_base_exec_agent: RANK_STARTER,
  hwloc_default_binding_policy: 'none',
};

/** Defaults for every task. Of Open MPI's files the first wins, so the user's own settings still apply. */
export const GUEST_ENVIRONMENT = {
  OMPI_MCA_mca_base_param_files: `/home/.openmpi/mca-params.conf,${FOLDER}/openmpi.conf,/etc/openmpi/openmpi-mca-params.conf`,
  ...Object.fromEntries(Object.entries(PRRTE).map(([name, value]) => [`PRTE_MCA_${name}`, value])),
};

/** The options of GNU parallel for all nodes of the DRVM, which a stored job may have in its environment. */
const PARALLEL_ON_ALL_NODES = `--sshloginfile ${FOLDER}/sshloginfile`;

/** In a job, they use only the job's tasks. Undefined removes a variable. @param hostFile lists those, for an Open MPI that does not ask Slurm */
export const jobLauncherEnvironment = (
  env: Readonly<Record<string, string>>,
  hostFile?: string,
): Record<string, string | undefined> => ({
  ...(env.PARALLEL === PARALLEL_ON_ALL_NODES && { PARALLEL: undefined }),
  ...(hostFile && { OMPI_MCA_orte_default_hostfile: hostFile, PRTE_MCA_prte_default_hostfile: hostFile }),
});

const OPEN_MPI = `plm_rsh_agent = ${REMOTE_SHELL}
orte_default_hostfile = ${FOLDER}/hostfile
# Each daemon is the command of a task that mpirun starts, so it must stay in the foreground.
plm_rsh_no_tree_spawn = 1
orte_leave_session_attached = 1
routed = direct
orte_fork_agent = ${RANK_STARTER}
# Node names are not host names.
if_base_do_not_resolve = 1
orte_keep_fqdn_hostnames = 1
regx = naive
# A slice has a share of CPU time, not cores of its own.
hwloc_base_binding_policy = none
mpi_yield_when_idle = 1
# These files replace that of an installation outside /usr, which usually silences its optional components.
mca_base_component_show_load_errors = 0
# Transports that a checkpoint can save.
pml = ob1
btl = self,vader,tcp
btl_vader_single_copy_mechanism = none
smsc = ^cma,knem,xpmem
btl_tcp_if_include = eth0
oob_tcp_if_include = eth0
`;

export interface GuestNode {
  readonly name: string;
  readonly cpuMilli: number;
  /** It takes new tasks. */
  readonly isOpen: boolean;
}

export const slotsOf = ({ cpuMilli }: { cpuMilli: number }): number =>
  Math.max(1, Math.ceil(cpuMilli / 1000));

/** Synchronous, so that updates keep their order; the folder is local. A file is replaced only when it changes, because GNU parallel then reads it again. */
export function writeGuestSettings(
  folder: string,
  nodes: readonly GuestNode[],
  disk?: { limitBytes: number; usedBytes: number },
): void {
  const open = nodes.filter(({ isOpen }) => isOpen);
  // With an empty list both programs would quietly run everything in the calling task.
  const listed = open.length > 0 ? open : nodes;
  const files = {
    // For df-preload.c.
    ...(disk && { disk: `${disk.limitBytes} ${disk.usedBytes}\n` }),
    'openmpi.conf': OPEN_MPI,
    hostfile: listed.map((node) => `${node.name} slots=${slotsOf(node)}\n`).join(''),
    // For the `ssh` of main.c. A node that is being drained may still run jobs.
    nodes: nodes.map(({ name }) => `${name}\n`).join(''),
    sshloginfile: listed.map((node) => `${slotsOf(node)}/${REMOTE_SHELL} ${node.name}\n`).join(''),
  };
  for (const [name, text] of Object.entries(files)) replaceSetting(join(folder, name), text);
}

export function replaceSetting(path: string, text: string): void {
  if (existsSync(path) && readFileSync(path, 'utf8') === text) return;
  writeFileSync(`${path}.part`, text);
  chmodSync(`${path}.part`, 0o644);
  renameSync(`${path}.part`, path);
}
