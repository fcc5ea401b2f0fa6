/** `ssh` to a node of one's own job runs a step there, from a task and through the gateway. */
import { DrvsError, msg, taskAddress } from '@drvs/contracts';
import type { Command } from '../../supervisor/init/command.js';
import type { JobHosts } from '../../supervisor/primary/kind.js';
import { JobError } from '../jobs/job-error.js';
import { hostOf, SSH_STEP } from '../jobs/records/job-record.js';
import { type JobPlace, jobPlacesAt } from '../jobs/running/job-hosts.js';
import type { SlurmCommand, SlurmDeps } from './invocation.js';
import { type Forward, readSshArguments } from './ssh-arguments.js';

const SRUN = '/.drvs/bin/slurm/srun';
const TUNNEL = '/.drvs/bin/drvs-tunnel';
/** Makes the command run the image's own ssh. */
const PASS_ON = 'DRVS_OWN_SSH';

/** native/main.c sends only the names of nodes and tasks here. */
export const ssh: SlurmCommand = (deps, { args, user, env, pid, token }) => {
  const { host, flags, command, forwards, requiresForwards } = readSshArguments(args);
  const find = (name: string): JobPlace | undefined => {
    const places = placesToEnter(deps, user, name);
    return places.find(({ job }) => job.run!.key === env.DRVS_JOB_KEY) ?? places[0];
  };
  const place = find(host);
  if (place === undefined && !host.startsWith('task-'))
    return ['set', `${PASS_ON}=1`, 'exec', '/.drvs/bin/slurm/ssh', ...args];
  if (place === undefined) throw refusal(`Access denied: you have no active jobs on ${host}`);
  const unsupported = [...flags].find((flag) => 'DW'.includes(flag));
  if (unsupported)
    throw refusal(
      `-${unsupported} is not supported for the node of a job. Use -L, or connect to ${hostOf(place.part)} directly.`,
    );

  const addressOf = (task: number): string => taskAddress(deps.table.known(task).slot);
  const resolve = (name: string): string => {
    if (/^(localhost|[\d.]+|.*:.*)$/.test(name)) return name;
    const task = name === hostOf({ pid }) ? pid : find(name)?.part.pid;
    if (task !== undefined) return addressOf(task);
    throw refusal(`cannot forward to ${name}. Name localhost, a node of your jobs, or an IP address.`);
  };
  const ports = forwards(resolve);
  const agent = flags.includes('A') && env.SSH_AUTH_SOCK ? `/tmp/ssh-agent-${token}` : undefined;
  if (agent) ports.push({ side: 'R', from: [agent, '0'], to: [env.SSH_AUTH_SOCK!, '0'] });

  const isTerminal = !/[Nf]/.test(flags) && (flags.includes('t') || (command === '' && !flags.includes('T')));
  const step = [
    ...stepIn(place, isTerminal, agent ? [`SSH_AUTH_SOCK=${agent}`] : []),
    ...(/[Nfn]/.test(flags) ? ['--input=none'] : []),
    `--chdir=${env.HOME ?? '/'}`,
  ];
  const shell = flags.includes('N') ? [] : [env.SHELL ?? '/bin/sh', ...(command ? ['-c', command] : ['-l'])];
  if (ports.length === 0 && !/[Nf]/.test(flags)) return ['exec', SRUN, ...step, ...shell];
  const background = flags.includes('f') ? (flags.includes('N') ? 'fq' : 'f') : '';
  const mode = `-${requiresForwards ? 'e' : ''}${background}`;
  const end = (side: Forward['side'], peer: number): string[] => [
    ...[TUNNEL, side, mode, addressOf(peer), `${ports.length}`],
    ...ports.flatMap((each) => [each.side, ...each.from, ...each.to]),
  ];
  return ['exec', ...end('L', place.part.pid), SRUN, ...step, ...end('R', pid), ...shell];
};

export const jobHostsOf = (deps: () => SlurmDeps): JobHosts => ({
  tasksAt: (user, host) =>
    jobPlacesAt(deps(), user, host).flatMap(({ part }) => deps().table.find(part.pid) ?? []),
  sessionAt(user, host, { argv: [name, ...args], env, ...session }): Command {
    const [place] = placesToEnter(deps(), user, host);
    if (place === undefined)
      throw new DrvsError('NotFound', msg`you have no running job on ${host}`, {
        hint: '`squeue --me` lists your jobs and their nodes.',
      });
    const shell = env.SHELL ?? deps().launcher.defaultEnvironment(user).SHELL!;
    const step = stepIn(place, !!session.terminal, [`SHELL=${shell}`]);
    // The login task runs $SHELL.
    return { ...session, argv: [name!, ...step, shell, ...args], env: { ...env, SHELL: SRUN } };
  },
});

const refusal = (text: string): JobError => new JobError(text, { exitCode: 255 });

/** The jobs of `drvs run` and of applications take no steps, so they come last. */
function placesToEnter(deps: SlurmDeps, user: string, host: string): JobPlace[] {
  const rank = ({ job }: JobPlace): number => Number(deps.jobs.table.submissionOf(job).kind === 'run');
  return jobPlacesAt(deps, user, host).sort((a, b) => rank(a) - rank(b));
}

/** The options of `srun`. DRVS_SSH_HOST makes the step end as a session of sshd does (native/on.c). */
const stepIn = ({ job, part }: JobPlace, isTerminal: boolean, variables: string[]): string[] => [
  ...[`--jobid=${job.id}`, '--overlap', '--mpi=none', '-N1', '-n1'],
  ...[`-c${part.cpus}`, `-w${hostOf(part)}`, `-J${SSH_STEP}`],
  `--export=${['ALL', `DRVS_SSH_HOST=${hostOf(part)}`, ...variables].join(',')}`,
  ...(isTerminal ? ['--pty'] : []),
];
