/** Tells users how to get a GPU where only jobs have them: in a login shell, and in place of `nvidia-smi` (native/main.c). */
import { areGpusOnlyInJobs } from '../gpu-keys.js';
import type { Basics } from './kind.js';
import type { Nodes } from './nodes.js';

const NOTICE =
  'In this DRVM only jobs get GPUs. Use `srun --gpus=1 --pty bash` or `sbatch --gpus=1`, or open an application as a job.';

export function withGpuNotice(
  { spec, places, nodes }: Basics<'spec' | 'places'> & { nodes: Nodes },
  env: Record<string, string>,
): Record<string, string> {
  if (
    !areGpusOnlyInJobs(spec()) ||
    !places.all().some(({ index }) => nodes.reportOf(index)?.jobs?.gpus.length)
  )
    return env;
  return { ...env, DRVS_GPU_NOTICE: NOTICE, ...(env.PATH && { PATH: `/.drvs/bin/gpu:${env.PATH}` }) };
}
