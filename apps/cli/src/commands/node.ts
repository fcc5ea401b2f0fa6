import type { NeighboursView, NodeDetailView, NodeView, OperationView, SightView } from '@drvs/contracts';
import {
  DrvsError,
  describeKind,
  isLoopback,
  type MaintenanceOutcome,
  parseJoinToken,
} from '@drvs/contracts';
import { parseDurationSeconds } from '@drvs/input';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { renderDrainPreview } from '../output/drain-preview-text.js';
import { renderDrained, renderRestored } from '../output/plan-text.js';
import { type Columns, renderFacts, renderSection } from '../output/table.js';
import { versionsOf } from '../output/upgrade-text.js';
import { formatAgo, formatBytes, formatCpu, formatMiB } from '../quantities.js';
import type { Shell } from '../shell.js';
import { type AtLimit, drainLimit, drainWithinOption, suspendOption, thenOption } from './drain-limit.js';
import { registerFailure } from './failure.js';
import { registerMaintain } from './maintain.js';
import { noWait } from './no-wait.js';
import { followPlan, outcomeOf, type RestoreMode, restoreMode, unprotectedOption } from './plan.js';
import { registerPower } from './power.js';
import { registerRefresh } from './refresh.js';

const of = (used: string, total: string): string => `${used}/${total}`;

export function registerNode(program: Command, shell: Shell): void {
  const node = program.command('node').description('manage cluster nodes and their resources');

  registerRefresh(node, shell);
  registerPower(node, shell);
  registerFailure(node, shell);

  node
    .command('list')
    .alias('ls')
    .description('list nodes with their state, what is allocated of their capacity, and what is in use')
    .action(async () => {
      const nodes = await shell.api.list('/nodes');
      shell.table(nodes, 'no nodes yet; `drvs node enroll-token` creates a token for an agent to join with', {
        NAME: 'name',
        STATE: 'state',
        'CPU ALLOCATED': ({ allocated, capacity }) => of(formatCpu(allocated.cpu), formatCpu(capacity.cpu)),
        'MEMORY ALLOCATED': ({ allocated, capacity }) =>
          of(formatMiB(allocated.memoryMiB), formatMiB(capacity.memoryMiB)),
        'DISK ALLOCATED': ({ allocated, capacity }) => `${allocated.diskGiB}/${capacity.diskGiB} GiB`,
        'IN USE': ({ used }) =>
          `${formatCpu(used.cpu)} CPU, ${formatMiB(used.memoryMiB)}, ${used.diskGiB} GiB`,
        EXCLUSIVE: 'exclusiveTo',
        VERSION: versionsOf,
        SEEN: ({ lastSeenAt }) => formatAgo(lastSeenAt, Date.now()),
        ...(nodes.some(({ cordon }) => cordon) && {
          REASON: ({ cordon }: NodeView) => cordon?.reason ?? '-',
        }),
      });
    });

  node
    .command('show')
    .description("show a node's resources, devices and allocations")
    .argument('<node>')
    .action(async (name: string) => {
      const { api } = shell;
      const [node, { seenBy, sees, consensus }] = await Promise.all([
        api.get('/nodes/{node}', { node: name }),
        api.get('/nodes/{node}/neighbours', { node: name }),
      ]);
      shell.result({ ...node, seenBy, sees, consensus }, renderNode);
    });

  node
    .command('enroll-token')
    .description('create a single-use token for an agent to join the cluster')
    .option('--expires <duration>', 'how long the token is valid', parseDurationSeconds)
    .action(async (options: { expires?: number }) => {
      const response = await shell.api.post('/nodes/enroll-tokens', { body: { expiresIn: options.expires } });
      if (!shell.isJson) {
        shell.note(`valid for one agent until ${response.expiresAt}; it is not shown again`);
        shell.note(joinInstructions(shell.api.url, response.token));
      }
      shell.result(response, ({ token }) => `${token}\n`);
    });

  node
    .command('label')
    .description('set (k=v) or remove (k-) labels of a node')
    .argument('<node>')
    .argument('<labels...>', 'k=v, or k- to remove')
    .action(async (name: string, words: string[]) => {
      const changes = words.map(parseLabel);
      const { api } = shell;
      for (let isFirst = true; ; isFirst = false) {
        const before = await api.get('/nodes/{node}', { node: name });
        const labels = { ...before.labels };
        for (const { key, value } of changes) {
          if (value === null) delete labels[key];
          else labels[key] = value;
        }
        try {
          const after = await api.patch('/nodes/{node}', {
            node: name,
            body: { labels },
            headers: { 'if-match': `"${before.generation}"` },
          });
          shell.result(after, () => `${name}: ${renderLabels(labels)}\n`);
          return;
        } catch (error) {
          // Somebody else changed the node in between: once more with what it is now.
          if (!(isFirst && error instanceof DrvsError && error.code === 'StaleGeneration')) throw error;
        }
      }
    });

  node
    .command('drain')
    .description('cordon a node and move all its work to other nodes')
    .argument('<node>')
    .addOption(noWait())
    .addOption(unprotectedOption())
    .addOption(drainWithinOption('--within').conflicts('dryRun'))
    .addOption(thenOption())
    .addOption(suspendOption())
    .addOption(
      new Option(
        '--dry-run',
        'check its tasks, and show what would move and stay; nothing is changed',
      ).conflicts('allowUnprotected'),
    )
    .action(
      async (
        name: string,
        options: {
          wait: boolean;
          allowUnprotected?: true;
          dryRun?: true;
          within?: number;
          then?: AtLimit;
          suspend?: true;
        },
      ) => {
        const { wait, allowUnprotected, dryRun, suspend } = options;
        const saveJobs = options.then === 'save';
        if (dryRun)
          return shell.result(
            await shell.api.post('/nodes/{node}/drain-preview', { node: name, body: { saveJobs, suspend } }),
            renderDrainPreview,
          );
        const limit = drainLimit(options.within, options.then, suspend);
        if (options.within !== undefined || saveJobs || suspend) {
          const body = { nodes: [name], staysDrained: true, allowUnprotected, ...limit };
          const ended = await shell.ended(await shell.api.post('/maintenances', { body }), wait);
          if (ended) shell.result((ended.result as MaintenanceOutcome).nodes[0]!.drained!, renderDrained);
          return;
        }
        const operation = await shell.api.post('/nodes/{node}/drain', {
          node: name,
          body: allowUnprotected && { allowUnprotected },
        });
        if (!wait) return shell.result(operation, ({ id }) => `${id}\n`);
        await followPlan(shell, operation, (outcome) => shell.result(outcome, renderDrained));
      },
    );

  node
    .command('restore')
    .description('uncordon a drained node and move its work back')
    .argument('<node>')
    .addOption(restoreMode())
    .addOption(noWait())
    .action(async (name: string, { mode, wait }: { mode: RestoreMode; wait: boolean }) => {
      const operation = await shell.api.post('/nodes/{node}/restore', { node: name, body: { mode } });
      const ended = await shell.ended(operation as OperationView, wait);
      if (ended) shell.result(outcomeOf(ended), renderRestored);
    });

  registerMaintain(node, shell);

  node
    .command('remove')
    .alias('rm')
    .description('remove a node that is empty or lost')
    .argument('<node>')
    .option('--drain', 'drain the node first')
    .option(
      '--force',
      'remove a permanently lost node: DRVMs lose their slices on it; its disk is not erased',
    )
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (name: string, options: { yes?: boolean; drain?: boolean; force?: boolean }) => {
      if (options.drain && options.force)
        throw usage(
          '--drain and --force are mutually exclusive',
          'Drain a node that is up; force one that is lost.',
        );
      await shell.confirm(
        `Remove node ${name}${options.force ? ' with the slices on it' : ''}? Its agent needs a new enrolment token to come back.`,
        options.yes,
      );
      if (options.drain) {
        const operation = await shell.api.post('/nodes/{node}/retire', { node: name });
        shell.result(outcomeOf(await shell.follow(operation)), renderDrained);
        return;
      }
      const query = options.force ? { force: true, confirm: name } : {};
      await shell.api.delete('/nodes/{node}', { node: name, query });
      shell.result({ name }, () => `${name} removed\n`);
    });
}

export function parseLabel(word: string): { key: string; value: string | null } {
  if (/^[^=]+-$/.test(word)) return { key: word.slice(0, -1), value: null };
  const at = word.indexOf('=');
  if (at < 1) throw usage(`"${word}" is not a label`, 'Write rack=a1 to set one, rack- to remove it.');
  return { key: word.slice(0, at), value: word.slice(at + 1) };
}

const renderLabels = (labels: Record<string, string>): string =>
  Object.entries(labels)
    .map(([key, value]) => `${key}=${value}`)
    .join(' ') || 'no labels';

const SIGHT: Columns<SightView> = {
  NODE: 'node',
  STATE: 'state',
  HEARD: ({ heardAt }) => formatAgo(heardAt, Date.now()),
  'ROUND TRIP': ({ roundTripMs }) => (roundTripMs === null ? '-' : `${roundTripMs} ms`),
};

function renderNode(node: NodeDetailView & Omit<NeighboursView, 'node'>): string {
  const { capacity, used, enforcement, kinds = [] } = node;
  const isListed = (note: string): boolean =>
    kinds.some(({ notes }) => notes.some((each) => note.endsWith(each)));
  const facts = renderFacts([
    ['Name', node.name],
    ['Id', node.id],
    ['State', node.state],
    [
      'Reason',
      node.cordon && `${node.cordon.reason} (${node.cordon.by}, ${formatAgo(node.cordon.at, Date.now())})`,
    ],
    ['Seen', formatAgo(node.lastSeenAt, Date.now())],
    ['Agent', versionsOf(node)],
    [
      'Raft leader',
      node.consensus && `${node.consensus.leader} (voters: ${node.consensus.voters.join(', ')})`,
    ],
    ['Labels', node.labels && renderLabels(node.labels)],
    ['Exclusive to', node.exclusiveTo],
    ['Place', [node.site, node.rack].filter(Boolean).join(' / ')],
    ['Taints', node.taints?.join(', ')],
    ['Burn-in', node.probation],
    ['CPU', `${formatCpu(used.cpu)} used of ${formatCpu(capacity.cpu)} offered`],
    ['Memory', `${formatMiB(used.memoryMiB)} used of ${formatMiB(capacity.memoryMiB)} offered`],
    ['Disk', `${used.diskGiB} GiB used of ${capacity.diskGiB} GiB offered`],
    [
      'Host',
      node.host &&
        `${formatCpu(node.host.cpu)} CPUs, ${formatMiB(node.host.memoryMiB)}, ${node.host.diskGiB} GiB`,
    ],
    [
      'Enforcement',
      enforcement && `cpu ${enforcement.cpu}, memory ${enforcement.memory}, ${enforcement.user}`,
    ],
    ['Namespaces', enforcement?.namespaces.join(', ')],
    [
      'Linux tasks',
      node.traits?.includes('dvos:linux') ? 'their traffic between nodes is not encrypted' : null,
    ],
    ...kinds.map((each): [string, string] => [`Kind ${each.kind}`, describeKind(each)]),
    ['Notes', enforcement?.notes.filter((note) => !isListed(note)).join('; ')],
    ['Traits', node.traits?.join(', ')],
  ]);
  return (
    facts +
    renderSection('Published ports', node.ports, { PORT: 'port', DRVM: 'drvm' }) +
    renderSection('Allocations', node.allocations, {
      DRVM: ({ tenant, drvm }) => `${tenant}/${drvm}`,
      CPU: ({ cpu }) => formatCpu(cpu),
      MEMORY: ({ memoryMiB }) => formatMiB(memoryMiB),
      DISK: ({ diskGiB }) => `${diskGiB} GiB`,
      MODE: ({ exclusive }) => (exclusive ? 'exclusive' : 'shared'),
    }) +
    renderSection('Seen by', node.seenBy, SIGHT) +
    renderSection('Sees', node.sees, {
      ...SIGHT,
      CPU: ({ load }) => (load ? formatCpu(load.cpu) : '-'),
      MEMORY: ({ load }) => (load ? formatMiB(load.memoryMiB) : '-'),
    }) +
    renderSection('Network interfaces', node.interfaces, {
      NAME: 'name',
      STATE: 'state',
      SPEED: ({ speedMbps }) => (speedMbps === null ? '-' : `${speedMbps} Mbit/s`),
      ADDRESSES: ({ addresses }) => addresses.join(', '),
    }) +
    renderSection('Devices', node.devices, {
      ID: 'id',
      KIND: 'kind',
      SIZE: ({ sizeBytes }) => (sizeBytes === null ? '-' : formatBytes(sizeBytes)),
      NAME: 'name',
    })
  );
}

function joinInstructions(apiUrl: string, token: string): string {
  // A token with a fingerprint needs TLS, which the API serves on the same port.
  const url = parseJoinToken(token)?.fingerprint ? apiUrl.replace(/^http:/, 'https:') : apiUrl;
  const { hostname } = new URL(url);
  const address = isLoopback(hostname) ? `, with this server's address in place of ${hostname}` : '';
  const word = url.includes('[') ? `'${url}'` : url;
  return `on a machine with the package drvs-agent${address}:\n  sudo drvs-agent join ${word} ${token}`;
}
