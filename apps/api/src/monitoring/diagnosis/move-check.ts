import { randomBytes } from 'node:crypto';
import {
  DrvsError,
  type ErrorBody,
  type Finding,
  msg,
  type OperationView,
  StartProcess,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { nodeState } from '../../cluster/nodes/node-view.js';
import { DrvmCommandsService } from '../../drvms/lifecycle/drvm-commands.service.js';
import { DrvmCreationService } from '../../drvms/lifecycle/drvm-creation.service.js';
import { NewDrvm } from '../../drvms/placement/drvm-request.js';
import { ProcessesService } from '../../drvms/processes/processes.service.js';
import { OperationsService } from '../../operations/operations.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { Database } from '../../platform/database/database.js';
import { failed, ok, type Verdict, warning } from './findings.js';

/** The moves run one after another, within one request. */
const MAX_NODES = 8;
const SLICE = { cpu: 0.2, memoryMiB: 256 };
/** A node may have to fetch CRIU. */
const WAIT_MS = 300_000;

/** Moves a real task around the nodes, in a small DRVM that exists only for this check. */
@Injectable()
export class MoveCheck {
  constructor(
    private readonly database: Database,
    private readonly creation: DrvmCreationService,
    private readonly commands: DrvmCommandsService,
    private readonly processes: ProcessesService,
    private readonly operations: OperationsService,
  ) {}

  /** @param tenant whose quota the DRVM uses meanwhile */
  async run(actor: Actor, tenant: string): Promise<Finding[]> {
    const finding = (subject: string, verdict: Verdict): Finding => ({ check: 'moves', subject, ...verdict });
    const nodes = await this.#chooseNodes();
    if (nodes.length < 2)
      return [
        finding(
          'cluster',
          warning('fewer than two open nodes run linux DRVMs', 'Add a node, or restore a drained one.'),
        ),
      ];
    const name = `doctor-${randomBytes(4).toString('hex')}`;
    const size = {
      cpu: Number((SLICE.cpu * nodes.length).toFixed(1)),
      memoryMiB: SLICE.memoryMiB * nodes.length,
    };
    const { operation } = await this.creation.create(
      actor,
      NewDrvm.parse({ name, tenant, dvos: 'linux', accounts: 'shared', nodes, ...size }),
    );
    const drvm = `${tenant}~${name}`;
    const findings: Finding[] = [];
    try {
      await this.#succeed(actor, operation);
      const start = StartProcess.parse({ program: '/bin/sleep', args: ['infinity'], node: nodes[0] });
      let { pid, node: from } = await this.processes.start(actor, drvm, start);
      for (const to of [...nodes.slice(1), nodes[0]!]) {
        if (to === from) continue;
        try {
          await this.#succeed(actor, await this.processes.migrate(actor, drvm, pid, to));
          findings.push(finding(to, ok(msg`a task has moved here from ${from}`)));
          from = to;
        } catch (error) {
          findings.push(finding(to, verdictOf(error)));
        }
      }
    } catch (error) {
      findings.push(finding('cluster', verdictOf(error)));
    } finally {
      const isThere = (await this.database.unrestricted.drvm.count({ where: { name } })) > 0;
      if (isThere) await this.#succeed(actor, await this.commands.remove(actor, drvm, null));
    }
    return findings;
  }

  /** Of a larger cluster, others at each run. */
  async #chooseNodes(): Promise<string[]> {
    const all = await this.database.unrestricted.node.findMany({
      where: {
        wantedState: 'active',
        OR: [{ traits: { has: 'dvos:linux' } }, { foundTraits: { has: 'dvos:linux' } }],
      },
    });
    return all
      .filter((node) => nodeState(node, 0, Date.now()) === 'up')
      .map(({ name }) => ({ name, rank: Math.random() }))
      .sort((a, b) => a.rank - b.rank)
      .slice(0, MAX_NODES)
      .map(({ name }) => name)
      .sort();
  }

  async #succeed(actor: Actor, { id }: Pick<OperationView, 'id'>): Promise<void> {
    const { state, error } = await this.operations.wait(actor, id, WAIT_MS, new AbortController().signal);
    if (state === 'succeeded') return;
    throw error
      ? DrvsError.fromBody(error as ErrorBody)
      : new DrvsError('Timeout', msg`The operation ${id} has not ended`);
  }
}

function verdictOf(error: unknown): Verdict {
  const { message, hint = 'Try again.' } = DrvsError.from(error).texts;
  return failed(message, hint);
}
