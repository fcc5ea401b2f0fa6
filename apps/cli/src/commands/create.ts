import type { RouteBody } from '@drvs/client';
import type { OperationView, WaitingView } from '@drvs/contracts';
import { AccountMode } from '@drvs/contracts';
import { parseDurationSeconds } from '@drvs/input';
import type { Command } from 'commander';
import { Option } from 'commander';
import { usage } from '../failure.js';
import { renderDrvm, renderDrvmPlan } from '../output/drvm-text.js';
import { parseEndTime, parseStartTime } from '../quantities.js';
import type { Shell } from '../shell.js';
import { type Batch, batchFrom, createBatch, numbered } from './create-batch.js';
import { type LeaseOptions, leaseBody, noteLease, wholeLease } from './lease.js';
import {
  addPlacementOptions,
  defaultDisk,
  type PlacementOptions,
  placementBody,
} from './placement-options.js';
import { noteWarnings } from './warnings.js';

/** A waiting request is polled this often, by whoever stays at the terminal. */
const POLL_INTERVAL_MS = 2_000;

interface CreateOptions extends PlacementOptions, LeaseOptions {
  template?: string;
  owner?: string;
  image?: string;
  environment?: string;
  accounts?: AccountMode;
  candidate?: string;
  queue?: boolean;
  dryRun?: boolean;
  wait?: boolean;
  from?: string;
  count?: number;
}

export function registerCreate(drvm: Command, shell: Shell): void {
  const command = drvm.command('create').description('create and start a DRVM').argument('[name]');
  addPlacementOptions(command, shell)
    .option(
      '--image <image>',
      'its root file system or disk, from `drvs image list`; --dvos is then linux by default',
    )
    .option(
      '--environment <name>',
      'its software, from `drvs environment list`; --dvos is then linux by default',
    )
    .addOption(
      new Option(
        '--accounts <mode>',
        'personal: a private home for each person; site: their home on the nodes; shared: one account for all (default: personal, and shared with --owner); --dvos is then linux by default',
      ).choices(AccountMode.options),
    )
    .option('--owner <user>', 'make it private to this user')
    .option('--template <template>', 'take defaults from this template')
    .option('--candidate <id>', 'use this placement from `drvs drvm candidates`')
    .option('--lease <duration>', 'lease duration, such as 12h or 30d', parseDurationSeconds)
    .option(
      '--lease-start <time>',
      'start time of the lease, such as 2026-12-01T08:00:00-03:00; a future one queues the request and returns',
      parseStartTime,
    )
    .option('--lease-end <time>', 'end time of the lease', parseEndTime)
    .option(
      '--keep <duration>',
      'how long to keep its files after the lease ends (default: 7d)',
      parseDurationSeconds,
    )
    .option('--idle <action>', 'action when idle: stop:2h, suspend:2h, shrink:30m or notify:1d')
    .option('--dry-run', 'show the plan and its reasons without applying it')
    .option('--count <drvms>', 'create this many DRVMs, all or none: NAME-1, NAME-2, …', parseCount)
    .option(
      '--from <file>',
      'create the DRVMs in a JSON file (- for standard input), all or none: [{name, cpu, memoryMiB, …}]',
    )
    .option(
      '--wait',
      'if it does not fit now or starts later, queue the request and wait until it is created',
    )
    .option('--queue', 'if it does not fit now, queue the request and return')
    .option('--no-wait', "do not wait; print the operation's id")
    .action(async (name: string | undefined, options: CreateOptions) => {
      if ((options.image ?? options.environment ?? options.accounts) !== undefined) options.dvos ??= 'linux';
      if (options.from !== undefined || options.count !== undefined)
        return createBatch(shell, await batchOf(shell, name, options), options.wait !== false);
      if (name === undefined) throw usage('a name is required: drvs drvm create NAME');
      const { api } = shell;
      const whole = options.candidate ? { ...(await candidateRequest(shell, options.candidate)) } : {};
      const tenant = options.tenant ?? (await api.get('/auth/me')).tenant;
      const given = placementBody(options);
      const body = {
        ...whole,
        ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)),
        name,
        tenant: tenant ?? whole.tenant,
        owner: options.owner,
        image: options.image,
        environment: options.environment,
        accounts: options.accounts,
        candidate: options.candidate,
        whenFull: options.wait === true || options.queue ? 'wait' : undefined,
        lease: options.template === undefined ? wholeLease(options) : leaseBody(options),
        dryRun: options.dryRun,
      } as RouteBody<'post', '/templates/{template}/drvms'>;
      if (options.template === undefined && options.candidate === undefined) {
        if (options.cpu === undefined || options.memory === undefined)
          throw usage('--cpu and --memory are required', 'Or name a template: --template T.');
        body.diskGiB = defaultDisk(options);
      }
      if (body.tenant === null || body.tenant === undefined)
        throw usage('a department is required: --tenant DEPARTMENT', 'See `drvs tenant list`.');
      const created = await (options.template === undefined
        ? api.post('/drvms', { body: body as RouteBody<'post', '/drvms'> })
        : api.post('/templates/{template}/drvms', { template: options.template, body }));
      noteLease(shell, options);
      noteWarnings(shell, created);
      if ('steps' in created) return shell.result(created, renderDrvmPlan);
      if ('waiting' in created && !waitsForAdmission(created.waiting, options)) {
        const { id, reason } = created.waiting;
        shell.result(created.waiting, () => `${id} is queued: ${reason}\n`);
        if (!shell.isJson) shell.note(`see \`drvs queue show ${id}\`, or \`drvs queue cancel ${id}\``);
        return;
      }
      const operation = 'waiting' in created ? await letIn(shell, created.waiting) : created.operation;
      const ended = await shell.ended(operation, options.wait !== false);
      if (ended === null) return;
      const { drvmId } = ended.result as { drvmId: string };
      shell.result(await api.get('/drvms/{drvm}', { drvm: drvmId }), renderDrvm);
    });
}

/** A lease may start months from now, so only --wait stays for that. */
const waitsForAdmission = ({ notBefore }: WaitingView, { queue, wait }: CreateOptions): boolean =>
  !queue && (wait ?? notBefore === null);

/** What a batch has no room for: each is planned on what those before it left, and none waits. */
const ALONE = [
  'template',
  'candidate',
  'lease',
  'leaseStart',
  'leaseEnd',
  'keep',
  'idle',
  'queue',
  'dryRun',
  'affinity',
  'antiAffinity',
  'device',
] as const;

async function batchOf(shell: Shell, name: string | undefined, options: CreateOptions): Promise<Batch> {
  const alone = ALONE.filter((option) => options[option] !== undefined);
  if (alone.length > 0 || options.wait === true) {
    const given = [...alone, ...(options.wait === true ? ['wait'] : [])].map(dashed).join(', ');
    throw usage(
      `${given}: not supported when creating several DRVMs`,
      'Create them one by one, or from a template: drvs drvm import.',
    );
  }
  if (options.from !== undefined) {
    if (name !== undefined || options.count !== undefined)
      throw usage(
        '--from cannot be combined with a name or --count',
        'Give --from alone, or NAME and --count.',
      );
    const { tenant, drvms } = await batchFrom(shell, options.from);
    return {
      tenant: options.tenant ?? tenant,
      drvms: drvms.map((each) => ({ owner: options.owner, ...each })),
    };
  }
  if (name === undefined) throw usage('a name is required: drvs drvm create NAME --count N');
  if (options.cpu === undefined || options.memory === undefined)
    throw usage('--cpu and --memory are required for each DRVM');
  const { tenant, ...body } = placementBody(options);
  const each = {
    ...body,
    cpu: options.cpu,
    memoryMiB: options.memory,
    image: options.image,
    environment: options.environment,
    accounts: options.accounts,
    owner: options.owner,
    diskGiB: defaultDisk(options),
  };
  return {
    ...(typeof tenant === 'string' ? { tenant } : {}),
    drvms: numbered(name, options.count ?? 1, each),
  };
}

const dashed = (option: string): string =>
  `--${option.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;

function parseCount(text: string): number {
  if (/^\d{1,6}$/.test(text) && Number(text) >= 1) return Number(text);
  throw usage(`"${text}" is not a number of DRVMs`, 'For instance --count 30.');
}

async function candidateRequest(shell: Shell, id: string): Promise<Record<string, unknown>> {
  return (await shell.api.get('/allocation-candidates/{candidate}', { candidate: id })).request;
}

/** Stays until it is let in. ^C leaves it in the queue. */
async function letIn(shell: Shell, waiting: WaitingView): Promise<OperationView> {
  const { api } = shell;
  using progress = shell.progress();
  using _ = shell.interrupts.take(() => {
    progress.clear();
    shell.note(
      `${waiting.name} remains queued: \`drvs queue show ${waiting.id}\`, \`drvs queue cancel ${waiting.id}\``,
    );
    shell.exit(130);
  });
  for (;;) {
    const now = await api.get('/queue/{request}', { request: waiting.id });
    if (now.state === 'admitted' && now.operation !== null)
      return api.get('/operations/{id}', { id: now.operation });
    if (now.state !== 'waiting') throw usage(`${now.name} is ${now.state}: ${now.reason}`);
    progress.show(`${now.name} is number ${now.position} in the queue: ${now.reason}`);
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
  }
}
