import {
  DrvsError,
  msg,
  type NodePowerView,
  type OperationView,
  type PowerDriverName,
  type PowerReadingView,
  textFields,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { findNode } from '../../cluster/nodes/nodes.service.js';
import { CALL_WITHIN_MS } from '../../cluster/power/drivers/power-driver.js';
import { LocalNodes } from '../../cluster/power/local-nodes.js';
import { NodeDraws, type SeenNode } from '../../cluster/power/node-draws.js';
import { powerRepository } from '../../cluster/power/power.repository.js';
import { type PoweredNode, PowerService, requireMayGoOff } from '../../cluster/power/power.service.js';
import {
  checkedSecret,
  checkedSettings,
  noDriverError,
  secretContext,
} from '../../cluster/power/power-config.js';
import { cpusOf, modelOf } from '../../cluster/power/power-model.js';
import { recordOf } from '../../cluster/power/power-rows.js';
import { Prisma } from '../../gen/client.js';
import { OperationsService } from '../../operations/operations.service.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { requireGeneration } from '../../platform/http/etag.js';
import type { PowerChange, PowerSwitch } from './power-requests.js';

/** Who may see, set and switch the power of nodes. */
@Injectable()
export class PowerAdmin {
  constructor(
    private readonly database: Database,
    private readonly power: PowerService,
    private readonly draws: NodeDraws,
    private readonly localNodes: LocalNodes,
    private readonly operations: OperationsService,
    private readonly secrets: SecretBox,
    private readonly audit: AuditService,
  ) {}

  async show(actor: Actor, reference: string): Promise<NodePowerView> {
    const { id } = await this.#find(actor, reference, 'power:read');
    return this.#view(id);
  }

  async list(actor: Actor): Promise<NodePowerView[]> {
    requirePermission(actor, 'power:read');
    const nodes = await this.database.as(actor, (tx) =>
      tx.node.findMany({ orderBy: { name: 'asc' }, select: { id: true } }),
    );
    const draws = await this.#drawn();
    const views: NodePowerView[] = [];
    for (const { id } of nodes) views.push(await this.#view(id, draws));
    return views;
  }

  /** @param generation of the power, not of the node; null asks for none */
  async set(
    actor: Actor,
    reference: string,
    change: PowerChange,
    generation: number | null,
  ): Promise<NodePowerView> {
    const node = await this.#find(actor, reference, 'power:write');
    await this.database.system(async (tx) => {
      const row = await powerRepository.lock(tx, node.id);
      requireGeneration(`the power of ${node.name}`, generation, row.generation);
      if (row.state === 'powering-off' || row.state === 'powering-on') {
        throw new DrvsError('StateConflict', msg`${node.name} is ${row.state}; its power driver is busy`, {
          hint: 'Wait until it has ended.',
        });
      }
      const driver = change.driver ?? (row.driver as PowerDriverName);
      const isOther = driver !== row.driver;
      const kept = isOther ? {} : (row.settings as Record<string, unknown>);
      const settings =
        change.settings !== undefined || isOther
          ? checkedSettings(
              driver,
              Object.fromEntries(
                Object.entries({ ...kept, ...change.settings }).filter(([, value]) => value !== null),
              ),
            )
          : kept;
      const data: Prisma.NodePowerUpdateManyMutationInput = {
        driver,
        settings: settings as Prisma.InputJsonObject,
      };
      if (change.automatic !== undefined) data.automatic = change.automatic;
      if (change.model !== undefined)
        data.model = change.model
          ? { ...(row.model as Prisma.JsonObject | null), ...change.model }
          : Prisma.DbNull;
      if (change.secret) data.secret = this.#sealed(node.id, driver, change.secret);
      else if (change.secret === null || isOther) data.secret = null;
      await powerRepository.revise(tx, node.id, data);
      const { secret, ...visible } = change;
      await recordEvent(tx, {
        kind: 'node.power-set',
        nodeId: node.id,
        node: node.name,
        text: `${actorLabel(actor)} configured the power driver of ${node.name}: ${driver}`,
        data: { by: actorLabel(actor), driver },
      });
      await this.audit.append(tx, actor, 'node.power-set', `node/${node.name}`, null, {
        ...(visible as Prisma.InputJsonObject),
        ...(secret === undefined ? {} : { secret: secret === null ? 'removed' : 'set' }),
      });
    });
    return this.#view(node.id);
  }

  /** Reads the node's power by its driver, as a switch would reach it; nothing is switched. */
  async test(actor: Actor, reference: string): Promise<PowerReadingView> {
    const { id, name } = await this.#find(actor, reference, 'power:write');
    const { driver } = await this.power.driver(id);
    if (driver.name === 'none') throw noDriverError(name);
    await this.audit.record(actor, 'node.power-test', `node/${name}`, null, { driver: driver.name });
    const began = performance.now();
    const reading = await driver.status(AbortSignal.timeout(CALL_WITHIN_MS));
    return {
      node: name,
      driver: driver.name,
      ...reading,
      ...textFields('detail', reading.detail),
      milliseconds: Math.round(performance.now() - began),
    };
  }

  /** As an operation. @throws DrvsError OperationUnderWay while another one switches the node */
  async switch(actor: Actor, reference: string, { power, force, open }: PowerSwitch): Promise<OperationView> {
    const { id, name } = await this.#find(actor, reference, 'power:write');
    if (force !== undefined && force !== name) {
      throw new DrvsError(
        'InvalidInput',
        msg`to force ${name} off while it is in use, give its name, not "${force}"`,
        {
          field: 'force',
          hint: 'What runs there stops. See `drvs node show`.',
        },
      );
    }
    const { node, driver } = await this.power.driver(id);
    if (driver.name === 'none') throw noDriverError(name);
    if (power === 'off') requireMayGoOff(node, force !== undefined);
    const operationId = await this.database.system(async (tx) => {
      await powerRepository.lock(tx, id);
      await requireAlone(tx, name);
      const request = {
        kind: `node.power-${power}`,
        subject: `node/${name}`,
        tenantId: null,
        params: {
          nodeId: id,
          node: name,
          ...(force === undefined || power === 'on' ? {} : { force: true }),
          ...(open === undefined ? {} : { reopens: open }),
        },
        actor,
      } as const;
      return this.operations.startAudited(tx, request, { forced: force !== undefined });
    });
    return this.operations.show(actor, operationId);
  }

  #sealed(nodeId: string, driver: PowerDriverName, secret: Record<string, unknown>): Uint8Array<ArrayBuffer> {
    const checked = checkedSecret(driver, secret);
    return this.secrets.seal(Buffer.from(JSON.stringify(checked)), secretContext(nodeId));
  }

  async #find(
    actor: Actor,
    reference: string,
    permission: 'power:read' | 'power:write',
  ): Promise<{ id: string; name: string }> {
    requirePermission(actor, permission);
    return this.database.as(actor, (tx) => findNode(tx, reference));
  }

  async #drawn(): Promise<ReadonlyMap<string, SeenNode>> {
    return new Map((await this.draws.read()).nodes.map((node) => [node.nodeId, node]));
  }

  async #view(nodeId: string, draws?: ReadonlyMap<string, SeenNode>): Promise<NodePowerView> {
    const node = await this.power.node(this.database.unrestricted, nodeId);
    const drawn = (draws ?? (await this.#drawn())).get(nodeId);
    const isLocal = (node.power?.driver ?? 'none') === 'none' && (await this.localNodes.has(node.name));
    return viewOf(node, isLocal, drawn ?? { watts: 0, source: 'model' });
  }
}

async function requireAlone(tx: Transaction, name: string): Promise<void> {
  const other = await tx.operation.findFirst({
    where: {
      subject: `node/${name}`,
      kind: { in: ['node.power-off', 'node.power-on'] },
      state: { in: ['queued', 'running'] },
    },
    select: { id: true, kind: true },
  });
  if (!other) return;
  throw new DrvsError('OperationUnderWay', msg`${name} is being switched already (${other.kind})`, {
    hint: msg`See \`drvs op show ${other.id}\`.`,
    details: { operation: other.id },
  });
}

function viewOf(
  node: PoweredNode,
  isLocal: boolean,
  drawn: Pick<NodePowerView, 'watts' | 'source'>,
): NodePowerView {
  const { power: row } = node;
  const record = row ? recordOf(row) : null;
  return {
    node: node.name,
    state: record?.state ?? 'on',
    since: new Date(record?.sinceMs ?? node.createdAt).toISOString(),
    deadline:
      record === null || record.leftMs === null
        ? null
        : new Date(record.lookedAtMs + record.leftMs).toISOString(),
    attempts: record?.attempts ?? 0,
    failures: record?.failures ?? 0,
    reason: record?.reason ?? '',
    reasonText: record?.reasonText,
    driver: isLocal ? 'local' : ((row?.driver ?? 'none') as PowerDriverName),
    settings: (row?.settings ?? {}) as Record<string, unknown>,
    hasSecret: row?.secret != null,
    automatic: row?.automatic ?? true,
    model: modelOf(row, cpusOf(node.inventory)),
    watts: Math.round(drawn.watts * 10) / 10,
    source: drawn.source,
    generation: row?.generation ?? 1,
  };
}
