/** `ssh` to a node of one's own job runs a step there. native/main.c sends only the names of nodes and tasks here. */
import { JobError } from '../jobs/job-error.js';
import { hostOf } from '../jobs/job-record.js';
import { SlurmCommand } from './invocation.js';

const OPTIONS_WITH_VALUE = 'BbcDEeFIiJLlmOoPpQRSWw';
/** Makes the command run the image's own ssh. */
const PASS_ON = 'DRVS_OWN_SSH';

export const ssh: SlurmCommand = (deps, invocation) => {
  const { args, user, env } = invocation;
  const { host, flags, command } = readArguments(args);
  const { table } = deps.jobs;
  const places = table
    .active()
    .filter((job) => job.state === 'RUNNING' && table.submissionOf(job).user === user)
    .flatMap((job) =>
      job
        .run!.parts.filter((part) => [hostOf(part), part.node].includes(host))
        .map((part) => ({ job, part })),
    );
  const place = places.find(({ job }) => job.run!.key === env.DRVS_JOB_KEY) ?? places.at(-1);
  if (place === undefined && !host.startsWith('task-'))
    return ['set', `${PASS_ON}=1`, 'exec', '/.drvs/bin/slurm/ssh', ...args];
  if (place === undefined)
    throw new JobError(`Access denied: you have no active jobs on ${host}`, { exitCode: 255 });
  const forwarding = [...flags].find((flag) => 'LRDWNf'.includes(flag));
  if (forwarding)
    throw new JobError(
      `-${forwarding} is not supported for the node of a job. Your tasks reach ${hostOf(place.part)} directly.`,
      { exitCode: 255 },
    );
  const isTerminal = flags.includes('t') || (command === '' && !flags.includes('T'));
  const step = [
    `--jobid=${place.job.id}`,
    '--overlap',
    '--mpi=none',
    '-N1',
    '-n1',
    `-c${place.part.cpus}`,
    `-w${hostOf(place.part)}`,
    '-Jssh',
  ];
  const streams = [...(isTerminal ? ['--pty'] : []), ...(flags.includes('n') ? ['--input=none'] : [])];
  const shell = [env.SHELL ?? '/bin/sh', ...(command === '' ? ['-l'] : ['-c', command])];
  return ['exec', '/.drvs/bin/slurm/srun', ...step, ...streams, `--chdir=${env.HOME ?? '/'}`, ...shell];
};

function readArguments(args: readonly string[]): { host: string; flags: string; command: string } {
  const rest = [...args];
  let [host, flags]: [string | undefined, string] = [undefined, ''];
  while (rest.length > 0 && (host === undefined || rest[0]!.startsWith('-'))) {
    const word = rest.shift()!;
    if (!word.startsWith('-')) host = word.replace(/^.*@/, '');
    for (let at = 1; word.startsWith('-') && at < word.length; at++) {
      flags += word[at];
      if (!OPTIONS_WITH_VALUE.includes(word[at]!)) continue;
      if (at === word.length - 1) rest.shift();
      break;
    }
  }
  return { host: host ?? '', flags, command: rest.join(' ') };
}
