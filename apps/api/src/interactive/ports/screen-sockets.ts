import { randomUUID } from 'node:crypto';
import { requireFeature } from '@drvs/contracts';
import { Injectable, type OnModuleInit } from '@nestjs/common';
import { createWebSocketStream, type WebSocket } from 'ws';
import { z } from 'zod';
import { AgentsService } from '../../drvms/agent-channel/agents.service.js';
import { SocketAdmission } from '../../drvms/consoles/socket-admission.js';
import { SocketSession } from '../../drvms/consoles/socket-session.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { toDrvsError } from '../../platform/http/problem.filter.js';
import { RateLimits } from '../../platform/rate-limits/rate-limits.js';
import { DrvmUses } from '../streams/drvm-use.js';

const Query = z.object({
  drvm: z.string().regex(/^[!-~]{1,200}$/),
  guest: z
    .string()
    .regex(/^\w{1,20}$/)
    .default('guest1'),
});
const MAX_MESSAGE_BYTES = 64 * 1024;
/** Keeps proxies from closing the connection of a screen that does not change. */
const PING_EVERY_MS = 30_000;
/** RFB's KeyEvent, PointerEvent, and QEMU's extended key event. An open screen alone is no activity. */
const INPUT_TYPES = [4, 5, 255];

/** A guest's screen: RFB (RFC 6143) in binary messages, as noVNC speaks it. A text message says why the socket closes. */
@Injectable()
export class ScreenSockets implements OnModuleInit {
  constructor(
    private readonly admission: SocketAdmission,
    private readonly uses: DrvmUses,
    private readonly agents: AgentsService,
    private readonly limits: RateLimits,
    private readonly audit: AuditService,
  ) {}

  onModuleInit(): void {
    this.admission.serve(
      '/api/v1/screen',
      'a console',
      MAX_MESSAGE_BYTES,
      async (actor, query) => (socket) => this.#start(socket, actor, query),
    );
  }

  #start(socket: WebSocket, actor: Actor, query: URLSearchParams): SocketSession {
    const session = new SocketSession(socket, PING_EVERY_MS, Number.POSITIVE_INFINITY);
    this.#relay(socket, actor, query, session.stop.signal).then(
      () => socket.close(1000),
      (error: unknown) => session.end(toDrvsError(error)),
    );
    return session;
  }

  async #relay(socket: WebSocket, actor: Actor, query: URLSearchParams, signal: AbortSignal): Promise<void> {
    const { primary } = this.uses;
    await this.limits.charge(actor, undefined);
    requirePermission(actor, 'process:write');
    const { drvm: reference, guest } = Query.parse(Object.fromEntries(query));
    const drvm = await primary.find(actor, reference, 'use');
    requireFeature(drvm.dvos, 'guests');
    const connection = randomUUID();
    const options = { signal, timeoutMs: Number.POSITIVE_INFINITY };
    const stream = createWebSocketStream(socket).on('error', () => socket.terminate());
    const onChunk = async (chunk: unknown, bytes: Uint8Array): Promise<void> => {
      if (bytes.length > 0) await new Promise((sent) => stream.write(bytes, sent));
      else if ('pid' in (chunk as object))
        await this.audit.record(actor, 'guest.screen', `drvm/${drvm.name}`, drvm.tenantId, { guest });
    };
    const passInput = async (): Promise<void> => {
      for await (const body of stream.iterator({ destroyOnReturn: false })) {
        if (INPUT_TYPES.includes(body[0])) primary.activity.note(drvm.id);
        await this.agents.containerCall(
          drvm.id,
          'primary',
          'port.write',
          { connection, isEnd: false },
          { ...options, body },
        );
      }
    };
    await Promise.race([
      primary.call(drvm, 'guest.connectScreen', { guest, connection }, { ...options, onChunk }),
      passInput(),
    ]);
  }
}
