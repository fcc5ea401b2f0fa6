import { fork } from 'node:child_process';
import { RpcContext, RpcPeer, withBody } from '@drvs/contracts';
import { type HostIds } from './acting-as.js';
import { IDLE_MS } from './home-archives.js';
import { peerOver } from './offline-files.js';

const IDLE_AFTER_FILES_MS = 60_000;

export interface HomeRequest {
  method: string;
  params: unknown;
  /** Absent for a method of backups. */
  ids?: HostIds;
  homeGiB: number;
}

/** An agent's way to home-server-main.ts, which runs while it is in use. */
export class HomeServer {
  #peer: RpcPeer | undefined;
  #calls = 0;
  #idleAtMs = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(private readonly main: string) {}

  /** @param home the DRVM's folder in the pool, its number, and that folder with the site's homes in it */
  async call(
    home: { folder: string; number: number; siteView?: string },
    request: HomeRequest,
    { body, signal }: RpcContext,
  ): Promise<unknown> {
    if (this.#peer?.isClosed !== false) {
      const args = [home.folder, String(home.number), home.siteView ?? ''];
      this.#peer = peerOver(fork(this.main, args, { serialization: 'advanced', execArgv: [], cwd: '/' }));
    }
    this.#calls++;
    try {
      const response = await this.#peer.call('call', request, {
        body,
        signal,
        timeoutMs: Number.POSITIVE_INFINITY,
      });
      return withBody(response.result, response.body);
    } finally {
      this.#calls--;
      // A backup or a restore keeps its position between calls.
      this.#closeAfter(request.method.startsWith('archive.') ? IDLE_MS : IDLE_AFTER_FILES_MS);
    }
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#peer?.close('idle');
  }

  #closeAfter(delayMs: number): void {
    this.#idleAtMs = Math.max(this.#idleAtMs, performance.now() + delayMs);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(
      () => this.#calls === 0 && this.close(),
      this.#idleAtMs - performance.now(),
    ).unref();
  }
}
