import { type ContainerEvent, CordonReason, DrvsError } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { HealthRequests } from '../../cluster/agents/health-requests.js';
import { InventoryService } from '../../cluster/nodes/inventory.service.js';
import { TOKEN_PREFIX } from '../../drvms/access/person.js';
import { type Actor, SYSTEM } from '../../platform/access/actor.js';
import { Database } from '../../platform/database/database.js';

/** The command has given up by then, so an event that waited for the API's return must change nothing. */
const MAX_AGE_MS = 15_000;

const Wanted = z.object({ personId: z.string().max(100), reason: CordonReason.optional() });

/** Carries out `scontrol update NodeName=…` for a supra-administrator, on the nodes of the DRVM in which they have run it. */
@Injectable()
export class CordonCommands {
  constructor(
    private readonly database: Database,
    private readonly inventory: InventoryService,
    requests: HealthRequests,
  ) {
    requests.onCordonWanted = (event) => this.#carryOut(event);
  }

  async #carryOut({ drvmId, node: name, at, data }: ContainerEvent): Promise<void> {
    if (!(Date.now() - Date.parse(at) < MAX_AGE_MS)) return;
    const { personId, reason } = Wanted.parse(data);
    const { unrestricted } = this.database;
    const actor = await this.#supraAdminOf(personId);
    const ofDrvm = { some: { drvmId } };
    const node = await unrestricted.node.findFirst({
      where: { name, OR: [{ slices: ofDrvm }, { departures: ofDrvm }] },
      select: { id: true },
    });
    if (!actor || !node)
      throw new DrvsError('NotAllowed', 'a job queue has asked for a cordon without the right to it');
    await (reason ? this.inventory.cordon(actor, node.id, reason) : this.inventory.uncordon(actor, node.id));
  }

  /** A DRVM knows a supra-administrator's token as a person of its own. */
  async #supraAdminOf(personId: string): Promise<Actor | null> {
    const { user, apiToken } = this.database.unrestricted;
    const role = 'supra-admin';
    if (!personId.startsWith(TOKEN_PREFIX)) {
      const found = await user.findFirst({ where: { id: z.uuid().parse(personId), role, disabled: false } });
      return found && { ...SYSTEM, userId: found.id, name: found.name };
    }
    const token = await apiToken.findFirst({
      where: { id: personId.slice(TOKEN_PREFIX.length), role, revokedAt: null, isHeld: false, drvmId: null },
      include: { createdBy: { select: { disabled: true } } },
    });
    if (!token || token.createdBy?.disabled || (token.expiresAt && token.expiresAt < new Date())) return null;
    return { ...SYSTEM, userId: token.createdById, tokenId: token.id, name: token.name };
  }
}
