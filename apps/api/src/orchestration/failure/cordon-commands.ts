import { type ContainerEvent, CordonReason, DrvsError } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { HealthRequests } from '../../cluster/agents/health-requests.js';
import { InventoryService } from '../../cluster/nodes/inventory.service.js';
import { Database } from '../../platform/database/database.js';

/** The command has given up by then, so an event that waited for the API's return must change nothing. */
const MAX_AGE_MS = 15_000;

const Wanted = z.object({ personId: z.uuid(), reason: CordonReason.optional() });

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
    const user = await unrestricted.user.findFirst({
      where: { id: personId, role: 'supra-admin', disabled: false },
    });
    const ofDrvm = { some: { drvmId } };
    const node = await unrestricted.node.findFirst({
      where: { name, OR: [{ slices: ofDrvm }, { departures: ofDrvm }] },
      select: { id: true },
    });
    if (!user || !node)
      throw new DrvsError('NotAllowed', 'a job queue has asked for a cordon without the right to it');
    const actor = {
      userId: user.id,
      tokenId: null,
      name: user.name,
      role: 'supra-admin',
      tenantId: null,
    } as const;
    await (reason ? this.inventory.cordon(actor, node.id, reason) : this.inventory.uncordon(actor, node.id));
  }
}
