import { type ConsoleRow, type ConsoleTicket, DrvsError, msg, type OpenConsole } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { type Actor, actorId } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { newSecret, sha256 } from '../../platform/access/secrets.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { type DrvmRow, onDrvm } from '../model/drvm-view.js';
import { closedNodes, nodesToAvoid, requireOpen } from '../processes/open-nodes.js';
import { PrimaryService } from '../processes/primary.service.js';

/** From the response to the opening of the WebSocket. */
const TICKET_FOR_MS = 30_000;
/** The shell may have to be instrumented first. */
const OPEN_TIMEOUT_MS = 180_000;

/** Consoles of DRVMs. Who may use a DRVM may use its consoles, those of others too: they are the DRVM's. */
@Injectable()
export class ConsolesService {
  constructor(
    private readonly database: Database,
    private readonly primary: PrimaryService,
    private readonly audit: AuditService,
  ) {}

  async list(actor: Actor, drvm: string): Promise<ConsoleRow[]> {
    return (await this.primary.call(await this.primary.authorize(actor, drvm, 'view'), 'console.list', {}))
      .result;
  }

  async open(actor: Actor, drvm: string, request: Omit<OpenConsole, 'user' | 'avoid'>): Promise<ConsoleRow> {
    requirePermission(actor, 'process:write');
    const found = await this.primary.use(actor, drvm);
    const avoid = nodesToAvoid(found);
    if (request.node !== null) requireOpen(closedNodes(found), request.node, 'node');
    const params = { ...request, login: request.login ?? true, user: await this.#personOf(actor), avoid };
    const { result } = await this.audit.around(
      actor,
      'console.open',
      onDrvm(found),
      { command: request.command },
      () => this.primary.call(found, 'console.open', params, { timeoutMs: OPEN_TIMEOUT_MS }),
      ({ result: { console, pid, command } }) => ({ console, pid, command }),
    );
    return result;
  }

  async close(actor: Actor, drvm: string, console: number): Promise<void> {
    const found = await this.primary.authorize(actor, drvm, 'use');
    await this.audit.around(actor, 'console.close', onDrvm(found), { console }, () =>
      this.primary.call(found, 'console.close', { console }),
    );
  }

  /** @throws DrvsError NotFound when there is no such console */
  async ticket(actor: Actor, drvm: string, console: number): Promise<ConsoleTicket> {
    const found = await this.primary.authorize(actor, drvm, 'use');
    const { result } = await this.primary.call(found, 'console.list', {});
    if (!result.some((row) => row.console === console)) {
      throw new DrvsError('NotFound', msg`There is no console ${console} in ${found.name}`, {
        hint: msg`It has ended. See \`drvs console ${found.name} --list\`.`,
      });
    }
    const ticket = newSecret();
    const expiresAt = new Date(Date.now() + TICKET_FOR_MS);
    await this.database.system(async (tx) => {
      await tx.$executeRaw`DELETE FROM console_ticket WHERE expires_at < now()`;
      await tx.$executeRaw`INSERT INTO console_ticket (hash, drvm_id, console, actor, expires_at)
        VALUES (${sha256(ticket)}, ${found.id}::uuid, ${console}, ${actorId(actor)}, ${expiresAt})`;
      await this.audit.append(tx, actor, 'console.attach', `drvm/${found.name}`, found.tenantId, { console });
    });
    return { ticket, expiresAt: expiresAt.toISOString() };
  }

  /** Takes a ticket in: it holds once, and for who it was given to. @throws DrvsError NotAllowed */
  async admit(actor: Actor, ticket: string): Promise<{ drvm: DrvmRow; console: number }> {
    const [row] = await this.database.unrestricted.$queryRaw<
      { drvm_id: string; console: number; actor: string }[]
    >`DELETE FROM console_ticket WHERE hash = ${sha256(ticket)} AND expires_at > now()
      RETURNING drvm_id::text, console, actor`;
    if (row === undefined || row.actor !== actorId(actor)) {
      throw new DrvsError('NotAllowed', 'the ticket is not valid: it can be used once, within 30 seconds', {
        hint: 'Ask for another one, and open the WebSocket with that.',
      });
    }
    return { drvm: await this.primary.authorize(actor, row.drvm_id, 'use'), console: row.console };
  }

  /** Who has made a token finds the same home directory by it as in the portal. */
  async #personOf({ userId, owner, name }: Actor): Promise<string> {
    if (userId === null) return owner ?? name;
    const { user } = this.database.unrestricted;
    return (await user.findUnique({ where: { id: userId }, select: { name: true } }))?.name ?? name;
  }
}
