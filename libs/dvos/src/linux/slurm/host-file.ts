/** `SLURM_HOSTFILE` names a file with the host of each task, in order. `HOST*N` stands for N lines. */

import { parseHosts, splitList } from '../jobs/commands/ranges.js';
import { JobError } from '../jobs/job-error.js';
import { Invocation } from './invocation.js';
import { Options } from './options.js';

const MAX_LINES = 1_024;

/** Sets `--nodelist` from it, unless that is given. @returns the hosts. @throws JobError */
export async function useHostFile(
  options: Options,
  { env, read }: Invocation,
): Promise<string[] | undefined> {
  const path = env.SLURM_HOSTFILE;
  if (!path || options.has('nodelist')) return undefined;
  const text = (await read(path))?.toString();
  if (text === undefined) throw new JobError(`Unable to open SLURM_HOSTFILE ${path}`);
  const hosts = splitList(text.replace(/#.*/g, ''))
    .slice(0, MAX_LINES + 1)
    .flatMap((word) => {
      const [, host = '', count = '1'] = /^(.*?)(?:\*(\d{1,4}))?$/.exec(word) ?? [];
      return parseHosts(host)
        .slice(0, MAX_LINES + 1)
        .flatMap((each) => Array<string>(Math.min(MAX_LINES + 1, Number(count))).fill(each))
        .slice(0, MAX_LINES + 1);
    });
  if (hosts.length === 0 || hosts.length > MAX_LINES)
    throw new JobError(`SLURM_HOSTFILE must name from 1 to ${MAX_LINES} hosts`);
  options.set('nodelist', [...new Set(hosts)].join(','));
  return hosts;
}
