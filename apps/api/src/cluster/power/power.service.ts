import { setTimeout as delay } from 'node:timers/promises';
import {
  DrvsError,
  type Localizable,
  messageOf,
  msg,
  type PowerState,
  reviveMessage,
  textFields,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Inject, Injectable, Logger } from '@nestjs/common';
import type { NodePower, Prisma } from '../../gen/client.js';
import { JobsService } from '../../platform/background-jobs/jobs.service.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { cordon } from '../nodes/cordon.js';
import { nodeRepository } from '../nodes/node.repository.js';
import { nodeState, occupies } from '../nodes/node-view.js';
import { CALL_WITHIN_MS, type PowerDriver, type PowerReading } from './drivers/power-driver.js';
import { LocalNodes } from './local-nodes.js';
import { powerRepository } from './power.repository.js';
import { driverOf, noDriverError } from './power-config.js';
import { cpusOf, modelOf } from './power-model.js';
import { recordOf } from './power-rows.js';
import {
  actionFailed,
  advance,
  askedOff,
  askedOn,
  type PowerAction,
  type PowerLimits,
  type PowerRecord,
  released,
} from './power-state.js';

export interface PowerOptions extends NodeJobOptions {
  /** The operation that wants it: an agent is asked to shut down only while that is under way. */
  operationId: string;
  /** Whom the events name. */
  by: string;
  /** Also a node on which DRVMs still have something. */
  force?: boolean;
  /** Once it is back, it takes new work again by itself. */
  reopens?: boolean;
  /** Receives what a cancellation does. */
  log(text: Localizable): void;
}

export type PoweredNode = Prisma.NodeGetPayload<{ include: typeof withPower }>;

const withPower = {
  power: true,
  slices: { include: { drvm: { select: { name: true, homeIndex: true, replicas: true } } } },
  quarantined: { where: { state: { not: 'stopped' }, reason: { in: ['newer', 'unknown'] } } },
} satisfies Prisma.NodeInclude;

const STATE_POLL_MS = 500;
const GRACEFUL_MS = 120_000;
const CUT_MS = 60_000;
const MIN_BOOT_MS = 120_000;
const JOIN_MS = 120_000;
/** After the power was cut it is read so often whether it is gone. */
const FENCE_READS = 10;
const FENCE_READ_EVERY_MS = 1_000;
/** What a node reported before it went off may be stored afterwards. */
const LAST_WORDS_MS = 3_000;
const IN_TRANSIT: ReadonlySet<string> = new Set(['powering-off', 'powering-on', 'joining']);

/**
 * Switches nodes off and on. What is asked for is written into the ledger; whoever checks next (the one who asked and
 * waits, or the watch of any API process) takes the next step of the state machine. So a process that is killed in the
 * middle leaves nothing half switched: the next check goes on.
 */
@Injectable()
export class PowerService {
  readonly #logger = new Logger('Power');

  constructor(
    private readonly database: Database,
    private readonly jobs: JobsService,
    private readonly session: LedgerSession,
    private readonly secrets: SecretBox,
    private readonly localNodes: LocalNodes,
    @Inject(CONFIG) private readonly config: Config,
  ) {}

  /**
   * Switches a drained node off and returns when it is. One that is off already is left so. Cancelled, it is switched on
   * again.
   *
   * @throws DrvsError StateConflict when it is not drained (without `force`), has no driver, or is quarantined;
   * PowerFailed when it does not go off; Timeout
   */
  async switchOff(nodeId: string, options: PowerOptions): Promise<void> {
    await this.#ask(nodeId, options, 'off');
    await this.#await(nodeId, 'off', options);
  }

  /**
   * Switches a node on and returns when its agent is connected, has sent a heartbeat and has reported its inventory. Cancelled, it is
   * switched off again, where something can cut its power.
   *
   * @throws DrvsError StateConflict when it has no driver or is quarantined; PowerFailed when it does not come; Timeout
   */
  async switchOn(nodeId: string, options: PowerOptions): Promise<void> {
    await this.#ask(nodeId, options, 'on');
    await this.#await(nodeId, 'on', options);
  }

  async state(nodeId: string): Promise<PowerState> {
    const row = await this.database.unrestricted.nodePower.findUnique({ where: { nodeId } });
    return (row?.state ?? 'on') as PowerState;
  }

  /** The driver that switches the node now; a node of a local stack has one by default. */
  async driver(nodeId: string): Promise<{ node: PoweredNode; driver: PowerDriver }> {
    const node = await this.node(this.database.unrestricted, nodeId);
    return { node, driver: await this.#driverOf(node) };
  }

  async node(tx: Pick<Transaction, 'node'>, nodeId: string): Promise<PoweredNode> {
    const node = await tx.node.findUnique({ where: { id: nodeId }, include: withPower });
    if (node) return node;
    throw new DrvsError('NotFound', 'The node was removed meanwhile', { hint: 'See `drvs node list`.' });
  }

  async #ask(nodeId: string, options: PowerOptions, to: 'on' | 'off'): Promise<void> {
    const { driver } = await this.driver(nodeId);
    await this.database.system(async (tx) => {
      const row = await powerRepository.lock(tx, nodeId);
      const node = await this.node(tx, nodeId);
      const record = recordOf(row);
      const asked =
        to === 'off'
          ? askedOff(record, msg`${options.by} switched it off`, Date.now())
          : askedOn(record, msg`${options.by} switched it on`, Date.now());
      if (asked === null) return;
      if (asked === 'refused') throw refusedIn(node.name, record);
      if (driver.name === 'none') throw noDriverError(node.name);
      if (to === 'off') requireMayGoOff(node, options.force === true);
      await powerRepository.setState(tx, nodeId, asked, {
        operationId: options.operationId,
        forced: to === 'off' && options.force === true,
        ...(options.reopens === undefined && to === 'on' ? {} : { reopens: options.reopens ?? false }),
        inventoryAt: null,
      });
      if (to === 'off') await cordon(tx, nodeId, options.by);
      const kind = to === 'off' ? 'node.powering-off' : 'node.powering-on';
      const text = `${options.by} is switching ${node.name} ${to} (${driver.name})`;
      await recordEvent(tx, { kind, nodeId, node: node.name, text, data: { by: options.by } });
    });
  }

  async #await(nodeId: string, to: 'on' | 'off', options: PowerOptions): Promise<void> {
    const { signal, cancel } = options;
    const either = cancel ? AbortSignal.any([signal, cancel]) : signal;
    try {
      await this.#reached(nodeId, to, options.withinMs, either);
    } catch (error) {
      if (cancel?.aborted && !signal.aborted) await this.#turnBack(nodeId, to, options);
      throw error;
    }
  }

  /** Nobody waits for it: the watch takes the steps. */
  async #turnBack(nodeId: string, to: 'on' | 'off', options: PowerOptions): Promise<void> {
    const { node, driver } = await this.driver(nodeId);
    if (to === 'on' && !driver.canCut) {
      options.log(
        msg`${node.name} will still start: its driver cannot power it off while its agent is disconnected`,
      );
      return;
    }
    const back = to === 'on' ? 'off' : 'on';
    await this.#ask(nodeId, { ...options, force: true }, back).then(
      () => options.log(msg`${node.name} is being switched back ${back}`),
      (error: unknown) => options.log(msg`${node.name} cannot be switched back ${back}: ${messageOf(error)}`),
    );
  }

  async #reached(nodeId: string, to: 'on' | 'off', withinMs: number, signal: AbortSignal): Promise<void> {
    for (const deadline = new Deadline(withinMs); ;) {
      await this.advance(nodeId, signal);
      const row = await this.database.unrestricted.nodePower.findUnique({ where: { nodeId } });
      const state = (row?.state ?? 'on') as PowerState;
      if (state === to) return;
      if (row && (state === 'failed' || state === 'quarantined')) throw await this.#failed(row);
      if (!IN_TRANSIT.has(state) || (to === 'off') !== (state === 'powering-off')) {
        throw new DrvsError(
          'StateConflict',
          msg`The power state of the node was changed by someone else: it is ${state}`,
          {
            hint: 'See `drvs events`.',
          },
        );
      }
      if (deadline.hasPassed) {
        throw new DrvsError('Timeout', msg`The node is still ${state}`, {
          hint: 'See `drvs node power status`.',
        });
      }
      await delay(STATE_POLL_MS, undefined, { signal });
    }
  }

  async #failed({ nodeId, state, reason, reasonText }: NodePower): Promise<DrvsError> {
    const { name } = await this.node(this.database.unrestricted, nodeId);
    return new DrvsError('PowerFailed', msg`${name} is ${state}: ${reviveMessage(reason, reasonText)}`, {
      hint: msg`Test the driver: drvs node power test ${name}${state === 'quarantined' ? msg`; then: drvs node release ${name}` : ''}`,
    });
  }

  /** Takes the next step of a node, if nobody else is at it. */
  async advance(nodeId: string, signal: AbortSignal): Promise<void> {
    await this.session.alone(`power/${nodeId}`, (held) => this.#advanceLocked(nodeId, held), signal);
  }

  async #advanceLocked(nodeId: string, signal: AbortSignal): Promise<void> {
    const node = await this.node(this.database.unrestricted, nodeId);
    const { power: row } = node;
    if (!row || row.state === 'on' || row.state === 'quarantined') return;
    const driver = await this.#driverOf(node);
    const reading: PowerReading['power'] = IN_TRANSIT.has(row.state)
      ? await this.#read(driver, signal)
      : 'unknown';
    const before = recordOf(row);
    const limits = limitsOf(node, driver);
    const nowMs = Date.now();
    const seenMs = node.lastSeenAt?.getTime() ?? 0;
    const step = advance(
      before,
      {
        reading,
        isHeard: seenMs > before.sinceMs + (before.state === 'off' ? LAST_WORDS_MS : 0),
        silentMs: nowMs - Math.max(seenMs, before.sinceMs),
        hasInventory: row.inventoryAt !== null,
      },
      nowMs,
      limits,
    );
    if (!(await this.#write(node, row, step.record, step.entered)) || step.action === null) return;
    try {
      await this.#perform(step.action, driver, signal);
    } catch (error) {
      if (signal.aborted) throw error;
      const { message } = error as Error;
      this.#logger.warn(`${node.name}: ${step.action}: ${message}`);
      const now = await this.database.unrestricted.nodePower.findUnique({ where: { nodeId } });
      if (now?.generation !== row.generation + 1) return;
      const after = actionFailed(step.record, step.action, message, limits, Date.now());
      await this.#write(node, now, after, after.state === step.record.state ? null : after.state);
    }
  }

  /** Each try is counted before it is made: a process that dies in it does not try without end. */
  async #write(
    node: PoweredNode,
    row: NodePower,
    record: PowerRecord,
    entered: PowerState | null,
  ): Promise<boolean> {
    return this.database.system(async (tx) => {
      const isWritten = await powerRepository.advanceState(tx, row, record);
      if (isWritten && entered !== null) await entering(tx, node, row, record);
      return isWritten;
    });
  }

  async #perform(action: PowerAction, driver: PowerDriver, signal: AbortSignal): Promise<void> {
    const either = AbortSignal.any([signal, AbortSignal.timeout(2 * CALL_WITHIN_MS)]);
    switch (action) {
      case 'ask-off':
        return driver.off('gently', either);
      case 'cut':
        return driver.off('at-once', either);
      case 'switch-on':
        return driver.on(either);
      case 'cycle':
        return driver.cycle(either);
    }
  }

  async #read(driver: PowerDriver, signal: AbortSignal): Promise<PowerReading['power']> {
    const either = AbortSignal.any([signal, AbortSignal.timeout(CALL_WITHIN_MS)]);
    const reading = await driver.status(either).catch((error: unknown) => {
      signal.throwIfAborted();
      this.#logger.warn((error as Error).message);
      return null;
    });
    return reading?.power ?? 'unknown';
  }

  async #driverOf(node: PoweredNode): Promise<PowerDriver> {
    const { power: row } = node;
    const isLocal = (row === null || row.driver === 'none') && (await this.localNodes.has(node.name));
    return driverOf(
      {
        nodeId: node.id,
        driver: isLocal ? 'local' : (row?.driver ?? 'none'),
        settings: row?.settings ?? {},
        secret: row?.secret ?? null,
      },
      node.name,
      {
        secrets: this.secrets,
        localSocket: this.config.localPowerSocket,
        shutDown: (signal) => this.#shutDown(node, signal),
      },
    );
  }

  async #shutDown(node: PoweredNode, signal: AbortSignal): Promise<void> {
    const row = await this.database.unrestricted.nodePower.findUnique({ where: { nodeId: node.id } });
    if (!row?.operationId)
      throw new DrvsError('StateConflict', msg`no operation requested the shutdown of ${node.name}`);
    const key = `${row.operationId}.shutdown.${node.id}.${row.attempts}.${row.since.getTime()}`;
    const options = { key, signal, withinMs: CALL_WITHIN_MS };
    await this.jobs.nodes.run(node.id, 'node.shutdown', { operationId: row.operationId }, options);
  }

  /**
   * Takes the power of a lost node away and reads whether it is gone. What it says is the proof.
   * @throws DrvsError PowerFailed when its driver cannot
   */
  async fence(nodeId: string, signal: AbortSignal): Promise<{ isOff: boolean; says: Localizable }> {
    const { driver } = await this.driver(nodeId);
    await driver.off('at-once', signal);
    for (let round = 0; ; round++) {
      const { power, detail } = await driver.status(signal);
      if (power === 'off') {
        await this.database.system(async (tx) => {
          const row = await powerRepository.lock(tx, nodeId);
          const record = {
            ...recordOf(row),
            state: 'off' as const,
            sinceMs: Date.now(),
            leftMs: null,
            attempts: 0,
            ...textFields('reason', 'its power was cut after it was lost'),
            isReadOff: false,
          };
          await powerRepository.setState(tx, nodeId, record, { inventoryAt: null });
        });
        return { isOff: true, says: msg`${driver.name}: ${detail}` };
      }
      if (round >= FENCE_READS)
        return { isOff: false, says: msg`${driver.name} reports ${power}: ${detail}` };
      await delay(FENCE_READ_EVERY_MS, undefined, { signal });
    }
  }

  /** An operator has inspected a node that failed or is quarantined. @returns its new state */
  async release(tx: Transaction, nodeId: string, by: string): Promise<PowerState> {
    const row = await powerRepository.lock(tx, nodeId);
    const node = await this.node(tx, nodeId);
    const record = recordOf(row);
    const isHeard = nodeState({ ...node, wantedState: 'active' }, 0, Date.now()) === 'up';
    const after = released(record, isHeard, msg`released by ${by}`, Date.now());
    await powerRepository.setState(tx, nodeId, after);
    return after.state;
  }
}

function limitsOf(node: PoweredNode, driver: PowerDriver): PowerLimits {
  const { bootSeconds } = modelOf(node.power, cpusOf(node.inventory));
  return {
    gracefulMs: GRACEFUL_MS,
    cutMs: CUT_MS,
    bootMs: Math.max(MIN_BOOT_MS, 3_000 * bootSeconds),
    joinMs: JOIN_MS,
    canCut: driver.canCut,
  };
}

/** @throws DrvsError StateConflict for a node that takes new work, or on which DRVMs have something */
export function requireMayGoOff(node: PoweredNode, isForced: boolean): void {
  if (isForced || node.wantedState === 'off') return;
  // A restored database may not know the programs that run there.
  const [copy] = node.quarantined;
  if (copy) {
    throw new DrvsError(
      'StateConflict',
      msg`${node.name} runs a quarantined copy of ${copy.name ?? copy.drvmId}`,
      {
        hint: 'See `drvs quarantine list`.',
      },
    );
  }
  const held = node.slices.filter(occupies);
  if (node.wantedState !== 'active' && held.length === 0) return;
  const names = [...new Set(held.map(({ drvm }) => drvm.name))];
  throw new DrvsError(
    'StateConflict',
    node.wantedState === 'active'
      ? msg`${node.name} accepts new work: only a drained node can be switched off`
      : msg`${node.name} is not empty: ${names.join(', ')} ${names.length === 1 ? 'has' : 'have'} slices there`,
    { hint: msg`Drain it first: drvs node drain ${node.name}`, details: { drvms: names } },
  );
}

const refusedIn = (name: string, { state, reason, reasonText }: PowerRecord): DrvsError =>
  new DrvsError('StateConflict', msg`${name} is ${state}: ${reviveMessage(reason, reasonText)}`, {
    hint:
      state === 'quarantined'
        ? msg`When it is repaired: drvs node release ${name}`
        : 'See `drvs node power status`.',
  });

type PowerEvent = `node.${'powered-off' | 'powered-on' | 'power-failed' | 'quarantined'}`;

/** What a new state of the power means for the node, and its event. */
async function entering(
  tx: Transaction,
  node: PoweredNode,
  row: NodePower,
  { state, reason }: PowerRecord,
): Promise<void> {
  const { id, name } = node;
  const announce = (kind: PowerEvent, text: string) =>
    recordEvent(tx, { kind, nodeId: id, node: name, text });
  switch (state) {
    case 'off':
      await nodeRepository.revise(tx, id, { wantedState: 'off' });
      // Any later report is from after the next power-on.
      await powerRepository.setInventoryAt(tx, id, null);
      await announce('node.powered-off', `${name} is off: ${reason}`);
      return;
    case 'on': {
      const wantedState = row.reopens ? ('active' as const) : ('drained' as const);
      const { count } = await nodeRepository.reviseIf(tx, { id, wantedState: 'off' }, { wantedState });
      const after =
        count === 0
          ? ''
          : row.reopens
            ? ' and accepts new work'
            : '; it accepts no new work until it is restored';
      await announce('node.powered-on', `${name} is on: ${reason}${after}`);
      return;
    }
    case 'failed':
    case 'quarantined':
      await announce(
        state === 'failed' ? 'node.power-failed' : 'node.quarantined',
        state === 'failed'
          ? `${name} could not be switched: ${reason}`
          : `${name} repeatedly failed to power on and is quarantined until an operator releases it: ${reason}`,
      );
      return;
    default:
      return;
  }
}
