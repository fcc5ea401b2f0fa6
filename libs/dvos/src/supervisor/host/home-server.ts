import { fork } from 'node:child_process';
import { join } from 'node:path';
import { ArchiveMethods, HomeConversion, RpcContext, RpcPeer, withBody } from '@drvs/contracts';
import { IDLE_MS } from '../files/home-archives.js';
import type { HomeRequest } from '../files/home-files.js';
import { peerOver } from '../files/offline-files.js';
import { hostProgramFolder } from './init-program.js';

const IDLE_AFTER_FILES_MS = 60_000;
/** Each change of ids interrupts every thread, so the server has few. These heap sizes free a file's pieces without full garbage collections. */
const NODE_FLAGS = ['--v8-pool-size=1', '--initial-old-space-size=128', '--max-semi-space-size=1'];
/** glibc then reuses the memory of a file's pieces, and does not map it again for each. */
const MALLOC = { MALLOC_MMAP_THRESHOLD_: '4000000', MALLOC_TRIM_THRESHOLD_: '64000000' };

/** An agent's way to home-server-main.ts, which runs while it is in use. */
export class HomeServer {
  #peer: RpcPeer | undefined;
  #fileCalls: string | undefined;
  #calls = 0;
  #idleAtMs = 0;
  #timer: NodeJS.Timeout | undefined;

  /** @param socket where the server listens for the supervisor (file-grants.ts) */
  constructor(
    private readonly main: string,
    private readonly socket = '',
  ) {}

  /** Converts `/home` in a server of its own, whose ids no person's request changes meanwhile. */
  static async convert(main: string, folder: string, params: unknown): Promise<unknown> {
    const server = new HomeServer(main);
    const { number } = HomeConversion.params.parse(params);
    try {
      return await server.call({ folder, number }, { method: HomeConversion.method, params, homeGiB: 0 }, {});
    } finally {
      server.close();
    }
  }

  /** @param home the DRVM's folder in the pool, its number, and that folder with the site's homes in it */
  async call(
    home: { folder: string; number: number; siteView?: string },
    request: HomeRequest,
    { body, signal, chunk }: Partial<RpcContext>,
  ): Promise<unknown> {
    this.#fileCalls ??= join(await hostProgramFolder(), 'drvs-file-calls');
    if (this.#peer?.isClosed !== false) {
      const args = [home.folder, String(home.number), home.siteView ?? '', this.#fileCalls, this.socket];
      this.#peer = peerOver(
        fork(this.main, args, {
          serialization: 'advanced',
          execArgv: NODE_FLAGS,
          env: { ...process.env, ...MALLOC },
          cwd: '/',
        }),
      );
    }
    this.#calls++;
    try {
      const response = await this.#peer.call('call', request, {
        body,
        signal,
        onChunk: chunk,
        timeoutMs: Number.POSITIVE_INFINITY,
      });
      return withBody(response.result, response.body);
    } finally {
      this.#calls--;
      // A backup or a restore keeps its position between calls.
      this.#closeAfter(Object.hasOwn(ArchiveMethods, request.method) ? IDLE_MS : IDLE_AFTER_FILES_MS);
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
