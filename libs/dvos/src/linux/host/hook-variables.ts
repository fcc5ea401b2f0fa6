import { type ContainerSpec, type TaskIdentity } from '@drvs/contracts';
import { hostUid } from '../../supervisor/host/spec.js';

/**
 * What the site's prolog and epilog learn about a job; undefined for any other task. They run as root, so they get nothing that the job's
 * person can choose. A department names its own users, and such a name could be that of a user of the host, so only a site account is named.
 */
export function hookVariablesOf(
  spec: ContainerSpec,
  { job, container, account, reservation }: TaskIdentity,
): Record<string, string> | undefined {
  if (job === undefined || container) return undefined;
  const site = spec.linux!.accounts === 'site' ? account : undefined;
  const uid = String(site ? site.uid : hostUid(spec, account?.uid));
  return {
    SLURM_JOB_ID: String(job),
    SLURM_JOBID: String(job),
    SLURM_JOB_UID: uid,
    SLURM_JOB_USER: site?.name ?? uid,
    SLURM_JOB_GPUS: (reservation?.gpus ?? []).map((key) => key.split('=').at(-1)).join(),
    SLURM_CLUSTER_NAME: spec.drvmName,
    DRVS_DRVM_ID: spec.drvmId,
  };
}
