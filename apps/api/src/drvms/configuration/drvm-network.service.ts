import {
  AllowedSources,
  type DrvmNetworkView,
  DrvsError,
  MAX_OPEN_PORTS,
  msg,
  OpenPort,
  OutboundRange,
  type Page,
  PORTS_PER_CONTAINER,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { sqlState, UNIQUE_VIOLATION, violates } from '../../platform/database/sql-state.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { keyset, type PageQuery } from '../../platform/http/paging.js';
import { addressColumns, addressOf } from '../model/drvm-address.js';
import { type DrvmRow, findDrvm, findLockedDrvm } from '../model/drvm-view.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { portRepository } from '../repositories/port.repository.js';
import { SpecPush } from '../specs/spec-push.js';
import { AddressChoice } from './address-choice.js';
import { addsRange, requireOutboundOn } from './outbound-check.js';

const Port = z.int().min(1).max(65_535);

/** Each list that is given replaces the one before. */
export const DrvmNetworkChange = z.strictObject({
  outbound: z.array(OutboundRange).max(64).optional(),
  publish: z
    .array(
      z.strictObject({
        node: z.string().min(1).max(100),
        port: Port,
        to: Port,
        from: AllowedSources.optional(),
      }),
    )
    .max(PORTS_PER_CONTAINER)
    .optional(),
  address: z
    .union([z.enum(['auto', 'none']), z.ipv4()], 'must be auto, none or an IPv4 address')
    .optional()
    .describe(
      'An address of the setting `network.addresses`, `auto` for any, or `none`. A change ends the external connections',
    ),
  open: z
    .array(OpenPort)
    .max(MAX_OPEN_PORTS)
    .optional()
    .describe('The ports that clients reach at that address'),
});
export type DrvmNetworkChange = z.infer<typeof DrvmNetworkChange>;

/**
 * The way out of a DRVM and into it. The network is the cluster's, and a department could reach through it what others trust it
 * with: so a supra-administrator grants it.
 */
@Injectable()
export class DrvmNetwork {
  constructor(
    private readonly database: Database,
    private readonly audit: AuditService,
    private readonly links: AgentLinks,
    private readonly specs: SpecPush,
    private readonly addresses: AddressChoice,
  ) {}

  async list(actor: Actor, query: PageQuery): Promise<Page<DrvmNetworkView>> {
    requirePermission(actor, 'drvm:read');
    const page = keyset(query, 'id', 'asc', z.uuid());
    const drvms = await this.database.as(actor, (tx) =>
      tx.drvm.findMany({
        ...page.args,
        where: {
          ...page.where,
          OR: [{ outbound: { isEmpty: false } }, { ports: { some: {} } }, { address: { not: null } }],
        },
        include: { tenant: true, slices: { select: { nodeId: true } } },
      }),
    );
    const ports = await portsOf(this.database.unrestricted, ...drvms.map(({ id }) => id));
    return page.of(drvms, (drvm) =>
      viewOf(
        drvm,
        ports.filter(({ drvmId }) => drvmId === drvm.id),
      ),
    );
  }

  async show(actor: Actor, reference: string): Promise<DrvmNetworkView> {
    requirePermission(actor, 'drvm:read');
    const drvm = await this.database.as(actor, (tx) => findDrvm(tx, reference));
    // A tenant cannot read the name of a node that it has left.
    return viewOf(drvm, await portsOf(this.database.unrestricted, drvm.id));
  }

  /** Programs go on; connections that are open stay open. @throws DrvsError StateConflict for a port that is another DRVM's */
  async change(
    actor: Actor,
    reference: string,
    { outbound, publish, address, open }: DrvmNetworkChange,
    generation: number | null,
  ): Promise<DrvmNetworkView> {
    requirePermission(actor, 'node:write');
    const before = await this.database.as(actor, (tx) => findDrvm(tx, reference));
    const { id } = before;
    const isKept =
      address === undefined || address === before.address || (address === 'auto' && before.address !== null);
    const chosen = isKept || address === 'none' ? undefined : await this.addresses.choose(before, address);
    if (before.linuxNumber !== null && addsRange(before.outbound, outbound)) {
      const nodes = before.slices.map(({ node }) => node);
      await requireOutboundOn(this.links, nodes);
    }
    try {
      const { view, slices } = await this.database.system(async (tx) => {
        const drvm = await findLockedDrvm(tx, id, generation);
        const former = addressOf(drvm);
        const segment = isKept ? former : chosen;
        if (segment === undefined && open?.length) throw noAddress(drvm.name);
        const ports = [...new Map((open ?? former?.ports ?? []).map((each) => [each.port, each])).values()];
        await drvmRepository.revise(tx, id, {
          ...(outbound && { outbound: [...new Set(outbound)] }),
          ...addressColumns(segment && { ...segment, ports }),
        });
        if (publish !== undefined) {
          const owner = { drvmId: id, tenantId: drvm.tenantId };
          const present = await portsOf(tx, id);
          await portRepository.unpublish(tx, { drvmId: id });
          await portRepository.publish(
            tx,
            publish.map(({ node, port, to, from }) => ({
              ...owner,
              sources: from ?? [],
              nodeId: nodeOf(drvm, present, node, port),
              port,
              target: to,
            })),
          );
        }
        const after = viewOf(await findDrvm(tx, id), await portsOf(tx, id));
        await recordEvent(tx, {
          kind: 'drvm.network-changed',
          ...aboutDrvm(drvm),
          text: `${actorLabel(actor)} changed the network of ${drvm.name}: ${wordsOf(after)}`,
          data: { by: actorLabel(actor) },
        });
        await this.audit.append(tx, actor, 'drvm.network', `drvm/${drvm.name}`, drvm.tenantId, {
          outbound: after.outbound,
          publish: after.publish,
          address: after.address,
          open: after.open,
        });
        return { view: after, slices: drvm.slices };
      });
      await this.specs.pushAll(slices);
      return view;
    } catch (error) {
      if (sqlState(error) !== UNIQUE_VIOLATION) throw error;
      if (violates(error, 'drvm_address_key'))
        throw new DrvsError('StateConflict', 'another DRVM has just taken that address', {
          field: 'address',
          hint: 'Try again.',
        });
      throw new DrvsError('StateConflict', 'a port is published already, for this DRVM or another one', {
        field: 'publish',
        hint: 'Choose another port of the node.',
        cause: error,
      });
    }
  }
}

const noAddress = (drvm: string): DrvsError =>
  new DrvsError('StateConflict', msg`${drvm} has no address at which to open a port`, {
    field: 'open',
    hint: msg`Give it one: drvs drvm network ${drvm} --address auto`,
  });

const portsOf = (tx: Transaction, ...drvmIds: string[]) =>
  tx.publishedPort.findMany({
    where: { drvmId: { in: drvmIds } },
    include: { node: { select: { name: true } } },
  });

/** A new port needs a slice on its node. A closed one may stay in the list. */
function nodeOf(
  drvm: DrvmRow,
  present: Awaited<ReturnType<typeof portsOf>>,
  name: string,
  port: number,
): string {
  const places = [...drvm.slices, ...present.filter((each) => each.port === port)];
  const place = places.find(({ node, nodeId }) => node.name === name || nodeId === name);
  if (place !== undefined) return place.nodeId;
  throw new DrvsError('StateConflict', msg`${drvm.name} has no slice on ${name}`, {
    field: 'publish',
    hint: msg`Ports are published on its own nodes: ${drvm.slices.map(({ node }) => node.name).join(', ')}.`,
  });
}

function viewOf(
  drvm: Omit<DrvmRow, 'slices' | 'owner'> & { slices: { nodeId: string }[] },
  ports: Awaited<ReturnType<typeof portsOf>>,
): DrvmNetworkView {
  const publish = ports.map(({ node, port, target, sources }) => ({
    node: node.name,
    port,
    to: target,
    ...(sources.length > 0 && { from: sources }),
  }));
  const closed = ports.filter(({ nodeId }) => !drvm.slices.some((slice) => slice.nodeId === nodeId));
  return {
    drvm: drvm.name,
    drvmId: drvm.id,
    outbound: drvm.outbound,
    tenantOutbound: drvm.linuxNumber === null ? [] : drvm.tenant.outbound,
    publish: publish.sort((a, b) => a.node.localeCompare(b.node) || a.port - b.port),
    address: drvm.address,
    open: addressOf(drvm)?.ports ?? [],
    closedOn: [...new Set(closed.map(({ node }) => node.name))].sort(),
    generation: drvm.generation,
  };
}

function wordsOf({ outbound, publish, address }: DrvmNetworkView): string {
  const ports = publish.map(({ node, port, to }) => `${node}:${port} to ${to}`);
  return `outbound access: ${outbound.join(', ') || 'none'}; published ports: ${ports.join(', ') || 'none'}${address ? `; address: ${address}` : ''}`;
}
