/** The demo's `linux` DRVM, with one finished job, one that runs and some that wait. */
import type { Schema } from '@drvs/client';
import type { NodeView } from '@drvs/contracts';
import type { ApiClient } from '../api/client.js';
import { assertSucceeded } from '../shell.js';

export const DEMO_LINUX_DRVM = 'hpc';
/** Of its node. On a host with two CPUs, a DRVM of one CPU fits beside it, also while a node is drained. */
const CPU_SHARE = 0.2;
const MEMORY_MIB = 384;

const SCRIPTS = [
  `#!/bin/sh
#SBATCH --job-name=hello
echo "Hello from job $SLURM_JOB_ID on $(hostname)"
`,
  `#!/bin/sh
#SBATCH --job-name=simulation --array=1-4 --time=1:00:00
# Drain its node, and the steps go on elsewhere.
for step in $(seq 180); do echo "step $step"; sleep 10; done
`,
];

export async function makeDemoJobs(
  api: ApiClient,
  tenant: string,
  node: NodeView,
  onProgress: (text: string, fraction: number | null) => void,
): Promise<void> {
  const cpu = Math.min(1, Math.floor(node.capacity.cpu * CPU_SHARE * 100) / 100);
  const created = await api.post('/drvms', {
    body: { name: DEMO_LINUX_DRVM, tenant, dvos: 'linux', cpu, memoryMiB: MEMORY_MIB, diskGiB: 1, nodes: 1 },
  });
  const ended = await api.wait((created as Schema<'DrvmOperation'>).operation.id, {
    pollSeconds: 1,
    onProgress: ({ progress }) => onProgress(`linux DRVM ${DEMO_LINUX_DRVM}`, progress),
  });
  assertSucceeded(ended);
  for (const script of SCRIPTS)
    await api.post('/drvms/{drvm}/jobs', { drvm: `${tenant}~${DEMO_LINUX_DRVM}`, body: { script } });
}
