import {
  type LinkTicket,
  type RpcCallOptions,
  type RpcReply,
  requireFeature,
  type StartProgressView,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { sliceStateOf } from '../../cluster/slices/slice-state.js';
import { personOf } from '../../drvms/access/person.js';
import { AgentsService } from '../../drvms/agent-channel/agents.service.js';
import { FirstUse } from '../../drvms/lifecycle/first-use.js';
import { type DrvmRow, isUp } from '../../drvms/model/drvm-view.js';
import { PrimaryService } from '../../drvms/processes/primary.service.js';
import { classEndRepository } from '../../drvms/repositories/class-end.repository.js';
import type { DrvmAccess } from '../../gateway/drvm-link.js';
import type { DrvmFacts, SessionMethod } from '../../gateway/protocol.js';
import type { Actor } from '../../platform/access/actor.js';
import { Database } from '../../platform/database/database.js';

/** One person's use of a DRVM, as the API serves it to a gateway. */
export class DrvmUse implements DrvmAccess {
  #classEnd: Date | undefined;

  constructor(
    readonly uses: DrvmUses,
    readonly actor: Actor,
    public row: DrvmRow,
  ) {}

  get user(): string {
    return personOf(this.actor);
  }

  get drvm(): DrvmFacts {
    const { id, name, suspendedAt, slices, homeIndex } = this.row;
    const primary = slices.find(({ index }) => index === homeIndex);
    return {
      id,
      name,
      isUp: isUp(this.row),
      isSuspended: suspendedAt !== null,
      primary: primary?.node.name ?? '',
      isPrimaryDown: primary && sliceStateOf(primary, primary.node) === 'down',
      asker: this.uses.primary.askerOf(this.row),
      classEndsAt: this.#classEnd?.getTime(),
    };
  }

  async refresh(): Promise<void> {
    this.row = await this.uses.primary.find(this.actor, this.row.id, 'use');
    const { id, slices } = this.row;
    this.#classEnd = slices.some(({ classLoanId }) => classLoanId)
      ? (await classEndRepository.near(this.uses.database.unrestricted, Date.now(), id)).get(id)
      : undefined;
  }

  advanceStart(): Promise<StartProgressView> {
    return this.uses.firstUse.advance(this.actor, this.row);
  }

  noteActivity(): void {
    this.uses.primary.activity.note(this.row.id);
  }

  /** Has the container on that node open a direct link. */
  async invite(node: string, ticket: LinkTicket): Promise<void> {
    const slice = this.row.slices.find((each) => each.node.name === node);
    await this.uses.agents.containerCall(this.row.id, slice?.index ?? -1, 'container.connect', ticket);
  }

  call(method: SessionMethod, params: object, options: RpcCallOptions): Promise<RpcReply> {
    return this.uses.primary.call(this.row, method, params as never, options);
  }
}

@Injectable()
export class DrvmUses {
  constructor(
    readonly primary: PrimaryService,
    readonly firstUse: FirstUse,
    readonly agents: AgentsService,
    readonly database: Database,
  ) {}

  /** @throws DrvsError unless the actor may use the DRVM, and its kind has logins */
  async open(actor: Actor, reference: string): Promise<DrvmUse> {
    const drvm = await this.primary.authorize(actor, reference, 'use');
    requireFeature(drvm.dvos, 'logins');
    return new DrvmUse(this, actor, drvm);
  }
}
