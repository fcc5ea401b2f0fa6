/**
 * The data path of SSH sessions and applications (docs/internals/gateway.md). It has no database.
 *
 *     client ── Gateway ══ direct link ══ primary ── task or guest
 *                  │ once: may this person open this? afterwards: revocations
 *                 API
 */

import { setTimeout as delay } from 'node:timers/promises';
import type { RpcPeer } from '@drvs/contracts';
import { Logger } from '@nestjs/common';
import { DirectLinks } from '../cluster/agents/direct-links.js';
import { ApplicationProxy } from './applications/application-proxy.js';
import { WebServer } from './applications/web-server.js';
import { ControlPlane, callApi } from './control-plane.js';
import type { GatewaySettings } from './protocol.js';
import { Sessions } from './sessions.js';
import { SshServer } from './ssh/ssh-server.js';

const FINISH_POLL_MS = 500;

export class Gateway {
  #settings: GatewaySettings | undefined;
  /** The channel whose API knows the ports. */
  #configuredBy: RpcPeer | undefined;
  #isFinishing = false;
  readonly #control = new ControlPlane();
  readonly #links = new DirectLinks(
    () => ({ host: this.#settings!.host, port: this.#settings!.linkPort }),
    (message) => new Logger('Gateway').warn(message),
  );
  readonly #sessions: Sessions;
  readonly #ssh: SshServer;
  readonly applications: ApplicationProxy;
  readonly #web: WebServer;

  /** @param apiLinks inside an API process, which accepts all direct links on one port */
  constructor(apiLinks?: DirectLinks) {
    this.#sessions = new Sessions(this.#control, apiLinks ?? this.#links);
    this.#ssh = new SshServer(this.#sessions);
    this.applications = new ApplicationProxy(this.#sessions, () => this.#settings?.applicationsUrl);
    this.#web = new WebServer(this.applications, () => this.#configuredBy?.isClosed === false);
  }

  /** Takes a new channel to the API. */
  connect(peer: RpcPeer): void {
    this.#control.use(peer);
    this.#sessions.resume(peer);
  }

  /** Reads the API's settings, and listens as they say. */
  async configure(peer: RpcPeer): Promise<void> {
    const settings = await callApi(peer, 'gateway.settings', {});
    if (this.#isFinishing) return;
    this.#settings = settings;
    const report = (): void => this.#control.notify('gateway.listening', { sshPort: this.#ssh.port });
    await Promise.all([this.#ssh.apply(settings, report), this.#web.apply(settings)]);
    await callApi(peer, 'gateway.listening', { sshPort: this.#ssh.port });
    this.#configuredBy = peer;
  }

  /** Frees the ports for the next gateway. Resolves when the last session has ended. */
  async finish(): Promise<void> {
    this.#stopListening();
    while (this.#sessions.count + this.#ssh.connections > 0) await delay(FINISH_POLL_MS);
  }

  close(): void {
    this.#stopListening();
    this.#ssh.disconnectAll();
    this.#sessions.endAll();
    this.#links.close();
  }

  #stopListening(): void {
    this.#isFinishing = true;
    this.#ssh.stopListening();
    this.#web.close();
    // A port that the system has chosen is in nobody's way.
    if (this.#settings?.linkPort) this.#links.stopListening();
  }
}
