import { PORT_FORWARD_WINDOW_BYTES, requireFeature } from '@drvs/contracts';
import { Injectable, type OnModuleInit } from '@nestjs/common';
import { z } from 'zod';
import { SocketAdmission } from '../../drvms/consoles/socket-admission.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { RateLimits } from '../../platform/rate-limits/rate-limits.js';
import { DrvmUse, DrvmUses } from '../streams/drvm-use.js';
import { PortSession } from './port-session.js';
import type { PortTarget } from './task-connection.js';

const PATH = '/api/v1/port-forward';

const Query = z.object({
  drvm: z.string().regex(/^[!-~]{1,200}$/),
  port: z.coerce.number().int().min(1).max(65_535).optional(),
  pid: z.coerce.number().int().min(1).optional(),
});

/**
 * One WebSocket for each forwarded TCP connection (docs/using/network.md has the protocol). Refusals after
 * authentication are messages, because standard WebSocket clients cannot read the body of a refused upgrade.
 */
@Injectable()
export class PortSockets implements OnModuleInit {
  constructor(
    private readonly admission: SocketAdmission,
    private readonly uses: DrvmUses,
    private readonly limits: RateLimits,
    private readonly audit: AuditService,
  ) {}

  onModuleInit(): void {
    this.admission.serve(
      PATH,
      'a forwarded port',
      PORT_FORWARD_WINDOW_BYTES,
      async (actor, query) => (socket) => new PortSession(socket, this.#admit(actor, query)),
    );
  }

  /** @returns null for a request without a port, which only checks the user's rights */
  async #admit(actor: Actor, query: URLSearchParams): Promise<PortTarget | null> {
    await this.limits.charge(actor, undefined);
    requirePermission(actor, 'process:write');
    const { drvm: reference, port, pid } = Query.parse(Object.fromEntries(query));
    const drvm = await this.uses.primary.use(actor, reference);
    requireFeature(drvm.dvos, 'portForwarding');
    if (port === undefined) return null;
    await this.audit.record(actor, 'port.forward', `drvm/${drvm.name}`, drvm.tenantId, { port, pid });
    return { use: new DrvmUse(this.uses, actor, drvm), port, pid };
  }
}
