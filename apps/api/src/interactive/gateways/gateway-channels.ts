import { timingSafeEqual } from 'node:crypto';
import { MAX_FRAME_BYTES, RpcPeer } from '@drvs/contracts';
import { type BeforeApplicationShutdown, Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { WebSocketServer } from 'ws';
import { refuseUpgrade } from '../../cluster/agents/upgrade-router.js';
import { websocketPipe } from '../../cluster/agents/websocket-pipe.js';
import { AgentsService } from '../../drvms/agent-channel/agents.service.js';
import { GATEWAY_CHANNEL_PATH, GATEWAY_CREDENTIAL } from '../../gateway/protocol.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { SecretBox } from '../../platform/config/secret-box.js';
import { GatewayService } from './gateway-service.js';

/** A gateway pings every 10 seconds. */
const SILENT_FOR_MS = 60_000;

/** Accepts the channels of gateway processes. */
@Injectable()
export class GatewayChannels implements OnModuleInit, BeforeApplicationShutdown {
  readonly #server = new WebSocketServer({
    noServer: true,
    maxPayload: MAX_FRAME_BYTES,
    perMessageDeflate: false,
  });
  #isClosing = false;

  constructor(
    @Inject(CONFIG) private readonly config: Config,
    private readonly agents: AgentsService,
    private readonly secrets: SecretBox,
    private readonly service: GatewayService,
  ) {}

  onModuleInit(): void {
    if (this.config.gateway === undefined) return;
    this.agents.claimUpgrades(GATEWAY_CHANNEL_PATH, (request, socket, head) => {
      if (this.#isClosing) return refuseUpgrade(socket, 503, 'Service Unavailable');
      if (!this.#isGateway(request.headers.authorization)) return refuseUpgrade(socket, 401, 'Unauthorized');
      this.#server.handleUpgrade(request, socket, head, (websocket) => {
        const silence = setTimeout(() => websocket.terminate(), SILENT_FOR_MS).unref();
        socket.on('data', () => silence.refresh()).on('close', () => clearTimeout(silence));
        this.service.serve(new RpcPeer(websocketPipe(websocket), 'the gateway'), true);
      });
    });
  }

  /** Before the other modules stop: a session must not take their errors for a refusal. */
  onModuleDestroy(): void {
    this.#isClosing = true;
    for (const socket of this.#server.clients) socket.terminate();
  }

  beforeApplicationShutdown(): void {
    this.#server.close();
  }

  #isGateway(authorization = ''): boolean {
    const [given, expected] = [
      Buffer.from(authorization.replace(/^Bearer /, ''), 'hex'),
      this.secrets.derive(GATEWAY_CREDENTIAL),
    ];
    return given.length === expected.length && timingSafeEqual(given, expected);
  }
}
