import { setTimeout as delay } from 'node:timers/promises';
import { DrvsError, msg } from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { nodeRepository } from '../../cluster/nodes/node.repository.js';
import { operationRepository } from '../../operations/operation.repository.js';
import type { OperationContext, StepOutcome } from '../../operations/step-executor.js';
import { TRANSIENT_ERRORS } from '../../platform/background-jobs/transient-errors.js';
import { Database } from '../../platform/database/database.js';
import { fallback } from '../../platform/errors/fallback.js';
import type { MaintainedNode } from './maintenance-work.js';
import { POLL_INTERVAL_MS, StepSupport, workOf } from './step-support.js';

const AGENTS_ASKED_AT_ONCE = 16;
const RESPONSE_MS = 10_000;

/** The step's output. It is written before the command runs, so that no restart or retry reboots a node twice. */
const BootBefore = z.object({ bootId: z.string() });

/** Reboots an empty node by the command that is set on it, and waits until its agent reports another boot id. */
@Injectable()
export class RebootStep {
  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly support: StepSupport,
  ) {}

  /** @throws DrvsError StateConflict if a node has no reboot command, or shares its host with another node */
  async requirePossible(nodes: readonly MaintainedNode[]): Promise<void> {
    const without: string[] = [];
    await forEachConcurrently(AGENTS_ASKED_AT_ONCE, nodes, async (node) => {
      const boot = await this.#bootOf(node).catch(fallback(null, 'NotFound'));
      if (!boot?.canReboot) return void without.push(node.name);
      const neighbour = await this.database.unrestricted.node.findFirst({
        where: { id: { not: node.id }, inventory: { path: ['hostId'], equals: boot.bootId } },
        select: { name: true },
      });
      if (neighbour)
        throw new DrvsError('StateConflict', msg`${node.name} shares its host with ${neighbour.name}`, {
          hint: 'A reboot would end the programs of both. Drain both, and reboot the host yourself.',
        });
    });
    if (without.length === 0) return;
    throw new DrvsError('StateConflict', msg`no reboot command is set on ${without.sort().join(', ')}`, {
      hint: 'Set DRVS_REBOOT="/usr/bin/systemctl reboot" in /etc/drvs/agent.conf there, and restart the agent.',
      details: { nodes: without },
    });
  }

  async perform(
    node: MaintainedNode,
    position: number,
    context: OperationContext,
    signal: AbortSignal,
  ): Promise<StepOutcome> {
    const { operationId } = context;
    const untilMs = await this.#limitOf(position, context);
    let before = await this.#bootBefore(position, context);
    if (before === undefined) {
      before = (await this.#awaitAgent(node, untilMs, signal)).bootId;
      const output = { bootId: before };
      await operationRepository.updateStep(this.database.unrestricted, operationId, position, { output });
    }
    await nodeRepository.setRebootUntil(this.database.unrestricted, node.id, new Date(untilMs));
    try {
      if ((await this.#awaitAgent(node, untilMs, signal)).bootId === before) {
        await this.#requireEmpty(node);
        await this.#runCommand(node, before, untilMs, signal);
      }
      await this.#awaitAgent(node, untilMs, signal, before);
    } finally {
      // After a cancellation or a shutdown of the API, the node is still expected to be away.
      if (!signal.aborted) await nodeRepository.setRebootUntil(this.database.unrestricted, node.id, null);
    }
    return { output: { bootId: before } };
  }

  /** After a cancellation, no work may return to a node that is about to go down. @returns whether its reboot had begun */
  async awaitIfBegun(
    node: MaintainedNode,
    position: number,
    context: OperationContext,
    signal: AbortSignal,
  ): Promise<boolean> {
    const before = await this.#bootBefore(position, context);
    if (before === undefined) return false;
    await this.#awaitAgent(node, await this.#limitOf(position, context), signal, before);
    await nodeRepository.setRebootUntil(this.database.unrestricted, node.id, null);
    return true;
  }

  async #limitOf(position: number, context: OperationContext): Promise<number> {
    const { work } = workOf(context);
    const withinMs = work.kind === 'reboot' ? work.withinSeconds * 1_000 : 0;
    return (await this.support.begunAt(context.operationId, position)) + withinMs;
  }

  async #bootBefore(position: number, { operationId }: OperationContext): Promise<string | undefined> {
    const { output } = await this.database.unrestricted.operationStep.findUniqueOrThrow({
      where: { operationId_position: { operationId, position } },
    });
    return BootBefore.safeParse(output).data?.bootId;
  }

  /** Somebody may have restored the node before a retry. */
  async #requireEmpty({ id, name }: MaintainedNode): Promise<void> {
    const where = { id, wantedState: 'drained', slices: { none: { parking: null } } } as const;
    if ((await this.database.unrestricted.node.count({ where })) > 0) return;
    throw new DrvsError('StateConflict', msg`${name} is no longer drained, so it was not rebooted`, {
      hint: msg`Run \`drvs node drain ${name}\`, and retry the operation.`,
    });
  }

  async #runCommand(
    node: MaintainedNode,
    bootId: string,
    untilMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const options = { timeoutMs: Math.max(1, untilMs - Date.now()), signal };
    await this.links.call(node, 'node.reboot', { bootId }, options).catch(unlessSilent);
  }

  /** @param otherThan a boot id that does not count. @throws DrvsError StateConflict at `untilMs` */
  async #awaitAgent(
    node: MaintainedNode,
    untilMs: number,
    signal: AbortSignal,
    otherThan?: string,
  ): Promise<{ bootId: string }> {
    for (;;) {
      const boot = await this.#bootOf(node, signal).catch(unlessSilent);
      if (boot && boot.bootId !== otherThan) return boot;
      if (Date.now() >= untilMs)
        throw new DrvsError(
          'StateConflict',
          boot ? msg`${node.name} has not rebooted in time` : msg`${node.name} has not come back in time`,
          { hint: 'It stays cordoned. Check its console and its reboot command, and retry the operation.' },
        );
      await delay(POLL_INTERVAL_MS, undefined, { signal });
    }
  }

  #bootOf(node: MaintainedNode, signal?: AbortSignal): Promise<{ bootId: string; canReboot: boolean }> {
    return this.links.call(node, 'node.describeBoot', {}, { timeoutMs: RESPONSE_MS, signal });
  }
}

/** The agent of a node that reboots does not respond. */
function unlessSilent(error: unknown): undefined {
  if (!TRANSIENT_ERRORS.has(DrvsError.from(error).code)) throw error;
  return undefined;
}
