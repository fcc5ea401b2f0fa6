import type { Schema } from '@drvs/client';
import type { DrvmView } from '@drvs/contracts';
import { GuestHardware, GuestRow } from '@drvs/contracts';
import { formatAgo, formatCpu, formatMiB } from '../quantities.js';
import { renderOutages } from './plan-text.js';
import { renderColumns, renderFacts, renderSection } from './table.js';

export function renderDrvm(view: DrvmView): string {
  return (
    renderFacts([
      ['Name', view.name],
      ['Id', view.id],
      ['Department', view.tenant],
      ['Owner', view.owner],
      ['DVOS', view.dvos],
      ['Image', view.image],
      ['Environment', view.environment ?? null],
      ['Accounts', view.accounts ?? null],
      ['State', view.suspended ? 'suspended' : view.state],
      ...(view.onDemand ? [['On demand', 'starts when it is used'] as [string, string]] : []),
      ['Detail', view.detail],
      ['Disk', view.usableDiskGiB === undefined ? null : `${view.usableDiskGiB} GiB usable`],
      ...(view.replicas > 1 ? [['Protected', protection(view)] as [string, string]] : []),
      ...(view.replicate ? [['Programs', 'replicated by default'] as [string, string]] : []),
      ['Hardware', view.firmware ? hardwareText(view) : null],
      ['Shutdown timeout', view.shutdownSeconds === undefined ? null : `${view.shutdownSeconds} s`],
      ['Created', formatAgo(view.createdAt, Date.now())],
    ]) +
    renderSection('', view.nodes, {
      NODE: ({ node, isHome, isInStep }) =>
        isHome ? `${node} (primary)` : isInStep ? `${node} (in sync)` : node,
      CPU: cpuWords,
      MEMORY: ({ memoryMiB }) => formatMiB(memoryMiB),
      DISK: ({ diskGiB }) => `${diskGiB} GiB`,
      STATE: 'state',
      ISOLATION: 'isolation',
    })
  );
}

/** Whether the DRVM survives the loss of its primary now. */
function protection({ replicas, nodes, protection: verdict }: DrvmView): string {
  if (verdict?.isProtected === false) return `no: ${verdict.detail}`;
  const inStep = nodes.filter(({ isInStep }) => isInStep).length;
  if (inStep === 0) return 'no: no replica is in sync with the primary yet';
  return inStep + 1 < replicas ? `yes, by ${inStep} of ${replicas - 1} nodes` : 'yes';
}

/** What is guaranteed, and what is held now and may be borrowed where that is something else. */
function cpuWords({ cpu, heldCpu, ceilingCpu }: DrvmView['nodes'][number]): string {
  const held = heldCpu === cpu ? '' : `, holds ${formatCpu(heldCpu)}`;
  const ceiling = ceilingCpu === cpu ? '' : `, up to ${formatCpu(ceilingCpu)}`;
  return `${formatCpu(cpu)}${held}${ceiling}`;
}

const REMOTE_MEMORY_USE =
  'Remote memory is swap on other nodes. It suits large, mostly cold data; a program that keeps using more than\nthe local memory is slow. CPUs do not add up.\n';

export function renderGuests(guests: readonly GuestRow[]): string {
  const table = renderColumns(guests, {
    GUEST: 'name',
    STATE: 'state',
    NODE: 'node',
    ADDRESS: 'address',
    'RUNS BY': ({ accelerator }) => accelerator && { kvm: 'KVM', tcg: 'emulation' }[accelerator],
    CPUS: 'cpus',
    LOCAL: ({ localMemoryMiB }) => formatMiB(localMemoryMiB),
    REMOTE: ({ remoteMemoryMiB }) => formatMiB(remoteMemoryMiB),
    PAGING: ({ pagingBytesPerSecond }) => `${(pagingBytesPerSecond / 2 ** 20).toFixed(1)} MiB/s`,
    DISK: ({ diskGiB }) => `${diskGiB} GiB`,
    AGENT: ({ hasAgent }) => (hasAgent === false ? 'no' : 'yes'),
  });
  const details = renderFacts(
    guests.flatMap(({ name, detail, warning }) =>
      [detail, warning].flatMap((text): [string, string][] => (text ? [[name, text]] : [])),
    ),
  );
  return (
    table +
    details +
    (guests.some(({ remoteMemoryMiB }) => remoteMemoryMiB > 0) ? `\n${REMOTE_MEMORY_USE}` : '')
  );
}

export function renderDrvmPlan(plan: Schema<'Plan'>): string {
  return (
    renderColumns(plan.steps, {
      STEP: 'action',
      NODE: 'node',
      CPU: ({ cpu }) => (cpu === undefined ? '-' : formatCpu(cpu)),
      MEMORY: ({ memoryMiB }) => (memoryMiB === undefined ? '-' : formatMiB(memoryMiB)),
      DISK: ({ diskGiB }) => (diskGiB === undefined ? '-' : `${diskGiB} GiB`),
      REASON: 'reason',
    }) +
    renderOutages(plan.steps) +
    (plan.usableDiskGiB === undefined ? '' : `\nUsable disk: ${plan.usableDiskGiB} GiB\n`) +
    (plan.largestJob
      ? `Largest job on one node: ${plan.largestJob.cpus} CPUs, ${plan.largestJob.memoryMiB}M\n`
      : '') +
    (plan.localMemoryMiB === undefined
      ? ''
      : `Guest memory: ${formatMiB(plan.localMemoryMiB)} local, ${formatMiB(plan.remoteMemoryMiB ?? 0)} remote\n`) +
    (plan.remoteMemoryMiB ? REMOTE_MEMORY_USE : '') +
    renderSection('', plan.rejected, { 'NOT CHOSEN': 'what', REASON: 'reason' })
  );
}

export const hardwareText = ({ firmware, diskBus, networkCard, osType }: Partial<GuestHardware>): string =>
  `${firmware} firmware, ${diskBus} disk, ${networkCard} network card${osType === 'windows' ? ', for Windows' : ''}`;
