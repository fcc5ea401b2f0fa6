import { isUtf8 } from 'node:buffer';
import type { JobAction } from '@drvs/contracts';
import { variablePairs } from '../../supervisor/primary/image-environment.js';
import { controlJobs } from '../jobs/commands/job-control.js';
import { requireOwnJobs } from '../jobs/commands/job-rights.js';
import { JobError } from '../jobs/job-error.js';
import { type Actions, createFile } from '../jobs/running/actions.js';
import { type GuestInvocation, type SlurmCommand, type SlurmDeps, SUCCESS } from './invocation.js';
import { selectJobs } from './job-selection.js';
import { OptionReader, SLURM_VERSION } from './options.js';
import { updateNodes } from './scontrol-node.js';
import { show } from './scontrol-show.js';
import { updateJobs } from './scontrol-update.js';

const READER = new OptionReader(
  'scontrol [OPTION...] show job|node|partition|reservation|config|licenses|hostnames|hostlist, hold|uhold|release|requeue|requeuehold|top JOB, update JobId=JOB NAME=VALUE..., update NodeName=NODES State=DRAIN|RESUME [Reason=TEXT], write batch_script JOB [FILE]',
  'oneliner|o details|d all|a quiet|Q clusters|cluster|M= help|h',
  { refused: 'json yaml' },
);
const ACTIONS = new Map<string, JobAction>([
  ['hold', 'hold'],
  ['uhold', 'uhold'],
  ['release', 'release'],
  ['top', 'top'],
  ['requeue', 'requeue'],
  ['requeuehold', 'requeue'],
]);

export const scontrol: SlurmCommand = async (deps, invocation) => {
  const {
    options,
    operands: [given = '', ...words],
  } = READER.read(invocation.args);
  const command = given.toLowerCase();
  if (command === 'show') return { lines: show(deps, invocation, words, options.has('oneliner')) };
  if (command === 'ping')
    return { lines: [`Slurmctld(primary) at ${deps.peers.nameOf(deps.peers.self)} is UP`] };
  if (command === 'version') return { lines: [`slurm ${SLURM_VERSION}`] };
  if (command === 'write' && words[0] === 'batch_script')
    return writeScript(deps, invocation, words.slice(1));
  const action = ACTIONS.get(command);
  if (!action && command !== 'update')
    throw new JobError(
      `${command || 'a session without a command'} is not supported by DRVS; see scontrol --help`,
    );
  const [names, settings] = [words.filter((word) => !isSetting(word)), words.filter(isSetting)];
  const values = new Map(variablePairs(settings).map(([name, value]) => [name.toLowerCase(), value]));
  if (!action && (values.has('nodename') || values.has('node'))) {
    await updateNodes(deps, invocation, values);
    return SUCCESS;
  }
  if (settings.some((setting) => /^mintmpdisknode=/i.test(setting))) await deps.jobs.scratch.refresh();
  const selected = selectJobs(
    deps,
    names.map((name) => name.replace(/^job(id)?(=|$)/i, '')),
    new Map(),
    invocation.user,
  );
  if (selected.length === 0)
    throw new JobError(`Invalid job id specified for job ${names.join(',')}`, { prefix: '' });
  requireOwnJobs(deps, invocation, `job.${action ?? 'update'}`, selected);
  await deps.whileUnderWay(async () => {
    if (!action) return updateJobs(deps, invocation, selected, values);
    const controlling = controlJobs(deps, selected, action, invocation);
    await Promise.all([
      controlling,
      command === 'requeuehold' && controlJobs(deps, selected, 'hold', invocation),
    ]);
  });
  return SUCCESS;
};

/** The file `-` is standard output. */
async function writeScript(
  deps: SlurmDeps,
  invocation: GuestInvocation,
  [id = '', path = `slurm-${id}.sh`]: string[],
): Promise<Actions> {
  const { table } = deps.jobs;
  const failure = (cause: string): JobError =>
    new JobError(cause, { prefix: 'job script retrieval failed: ' });
  const [selection] = selectJobs(deps, [id], new Map(), invocation.user);
  if (selection === undefined) throw failure('Invalid job id specified');
  requireOwnJobs(deps, invocation, 'job.script', [selection]);
  if (table.submissionOf(selection.job).kind !== 'batch') throw failure('Job script not specified');
  const script = Buffer.from((await table.payloads.read(selection.job.submission)).script!, 'base64');
  if (path === '-' && !isUtf8(script)) throw failure('the script is not in UTF-8, so name a file for it');
  if (path === '-') return ['out', script.toString(), ...SUCCESS];
  const written = `batch script for job ${id} written to ${path}\n`;
  return ['open', '0', 't', path, ...createFile(path, script), 'out', written, ...SUCCESS];
}

const isSetting = (word: string): boolean => word.includes('=') && !/^job(id)?=/i.test(word);
