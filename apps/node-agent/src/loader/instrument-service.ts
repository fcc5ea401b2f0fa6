import { type ExecFileException, execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { availableParallelism } from 'node:os';
import { promisify } from 'node:util';
import { AgentServices, DrvsError, type ErrorBody, msg, type RpcContext, withBody } from '@drvs/contracts';
import { Semaphore } from '@drvs/drvmm-core/async';
import type { CgroupTree } from '@drvs/dvos/host';
import { commandInGroup, giveUpPrivileges, type Privileges } from '@drvs/dvos/host';
import type { Log } from '../log.js';
import type { ModuleCache } from './module-cache.js';

/**
 * `loader.instrument`: instruments a program in a process of its own. The program comes from a tenant, so that process
 * has an unprivileged host user and a control group with memory and time limits. Its crash fails only the call.
 */

/** Programs larger than this are refused, as by the DVOS. The result must fit a frame of the control socket. */
const MAX_MODULE_BYTES = 32 * 1024 * 1024;
const MAX_RESULT_BYTES = 76 * 1024 * 1024;
const MAX_LOADER_PIDS = 64;
/** Below everything else on the node: tenants' running programs come first. */
const LOADER_CPU_WEIGHT = 25;
const MAX_ERROR_BYTES = 64 * 1024;
const SLOTS = availableParallelism();
export const LOADER_LIMITS = {
  /** A branchy program of 1.3 MB takes up to 40 s of CPU time; the largest may take longer on a busy host. */
  timeoutMs: 240_000,
  memoryMiB: 2_048,
  queuedPrograms: 256,
  /** Programs that wait are held in the agent's memory. */
  queuedBytes: 256 * 1024 * 1024,
};

export interface InstrumentSettings {
  cache: ModuleCache;
  /** The program of the DVOS that instruments (dist/loader.js). */
  loaderMain: string;
  tree: CgroupTree;
  privileges: Privileges;
  log: Log;
}

export class InstrumentService {
  /** One run per program, however many ask for it. */
  readonly #underWay = new Map<string, Promise<Uint8Array>>();
  /** Each slot has its own control group. */
  readonly #freeSlots = Array.from({ length: SLOTS }, (_, slot) => slot);
  readonly #turns = new Semaphore(SLOTS);
  #heldBytes = 0;

  constructor(
    private readonly settings: InstrumentSettings,
    private readonly limits = LOADER_LIMITS,
  ) {}

  /** The handler of AgentServices['loader.instrument']. */
  readonly handle = async (params: unknown, context: RpcContext): Promise<unknown> => {
    const { sha256 } = AgentServices['loader.instrument'].params.parse(params);
    return withBody({ sha256 }, await this.instrument(sha256, context.body));
  };

  async instrument(sha256: string, module: Uint8Array): Promise<Uint8Array> {
    if (module.length > MAX_MODULE_BYTES) {
      throw new DrvsError(
        'ProgramTooLarge',
        msg`the program has ${module.length} bytes, more than ${MAX_MODULE_BYTES}`,
        { hint: 'Build it without debugging information (wasm-strip, -s, -Oz).' },
      );
    }
    if (createHash('sha256').update(module).digest('hex') !== sha256) {
      throw new DrvsError('InvalidInput', msg`the program's SHA-256 is not ${sha256}`, { field: 'sha256' });
    }
    const cached = await this.settings.cache.get(sha256);
    if (cached) return cached;
    return this.#underWay.getOrInsertComputed(sha256, () =>
      this.#runInSlot(sha256, module).finally(() => this.#underWay.delete(sha256)),
    );
  }

  async #runInSlot(sha256: string, module: Uint8Array): Promise<Uint8Array> {
    const waiting = Math.max(0, this.#underWay.size - SLOTS);
    if (waiting >= this.limits.queuedPrograms || this.#heldBytes + module.length > this.limits.queuedBytes) {
      throw new DrvsError(
        'TooManyRequests',
        msg`${waiting} programs are waiting to be instrumented on this node`,
        { hint: 'Try again in a minute.' },
      );
    }
    this.#heldBytes += module.length;
    try {
      return await this.#turns.run(() => this.#runWith(this.#freeSlots.pop()!, sha256, module));
    } finally {
      this.#heldBytes -= module.length;
    }
  }

  async #runWith(slot: number, sha256: string, module: Uint8Array): Promise<Uint8Array> {
    try {
      const beganAt = performance.now();
      const result = await this.#run(slot, module);
      const tookMs = Math.round(performance.now() - beganAt);
      this.settings.log.info({ sha256, bytes: module.length, result: result.length, tookMs }, 'instrumented');
      await this.settings.cache.put(sha256, result);
      return result;
    } finally {
      this.#freeSlots.push(slot);
    }
  }

  async #run(slot: number, module: Uint8Array): Promise<Uint8Array> {
    const { tree, privileges, loaderMain } = this.settings;
    const { timeoutMs, memoryMiB } = this.limits;
    const group = tree.isEmpty ? null : tree.group('loader', `slot${slot}`);
    group?.create();
    group?.set({ memoryMiB, pids: MAX_LOADER_PIDS, cpuWeight: LOADER_CPU_WEIGHT });
    const killsBefore = group?.usage().memoryKills ?? 0;
    const uid = privileges.hasOwnUsers && privileges.users ? privileges.users.first : null;
    const [file, ...args] = commandInGroup(group, [
      ...(privileges.canGiveUpPrivileges ? giveUpPrivileges(uid) : []),
      process.execPath,
      `--max-old-space-size=${memoryMiB / 2}`,
      // Functions are nested as deeply as their programmers like, and so is the work on them (KiB; threads have 8 MiB).
      '--stack-size=4000',
      loaderMain,
    ]);
    const run = promisify(execFile)(file as string, args, {
      cwd: '/',
      env: { PATH: process.env.PATH, LANG: 'C.UTF-8', NODE_ENV: 'production' },
      encoding: 'buffer',
      maxBuffer: MAX_RESULT_BYTES,
      timeout: timeoutMs,
      killSignal: 'SIGKILL',
    });
    // If it ends before it has read all, its exit says why.
    run.child.stdin?.on('error', () => {}).end(module);
    try {
      return (await run).stdout;
    } catch (error) {
      throw explainFailure(error as Failure, (group?.usage().memoryKills ?? 0) > killsBefore, this.limits);
    } finally {
      await group?.remove();
    }
  }
}

type Failure = Omit<ExecFileException, 'stderr'> & { stderr: Buffer };

function explainFailure(error: Failure, ranOutOfMemory: boolean, limits: typeof LOADER_LIMITS): Error {
  if (error.code === 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER')
    return new DrvsError(
      'ProgramTooLarge',
      msg`the instrumented program is larger than ${MAX_RESULT_BYTES} bytes`,
    );
  // The loader could not be started.
  if (typeof error.code === 'string') return error;
  if (error.killed) {
    return new DrvsError(
      'Timeout',
      msg`instrumenting the program timed out after ${limits.timeoutMs / 1_000} s`,
      { hint: 'Build it smaller (-Oz), or try again when the node is less busy.' },
    );
  }
  if (ranOutOfMemory) {
    return new DrvsError(
      'ProgramTooLarge',
      msg`instrumenting the program took more than ${limits.memoryMiB} MiB of memory`,
      { hint: 'Build it smaller (-Oz, fewer inlined functions).' },
    );
  }
  return loaderError(error.stderr.toString('utf8', 0, MAX_ERROR_BYTES), `${error.code ?? error.signal}`);
}

/** What the loader said: an ErrorBody in JSON on its last line, or anything when it crashed. */
function loaderError(text: string, exit: string): DrvsError {
  const last = text.trim().split('\n').at(-1) ?? '';
  try {
    const body = JSON.parse(last) as ErrorBody;
    if (typeof body.code === 'string' && typeof body.message === 'string') return DrvsError.fromBody(body);
  } catch {
    // Not an ErrorBody: it crashed.
  }
  return new DrvsError('UnsupportedModule', msg`the loader exited with ${exit}: ${last.slice(0, 500)}`, {
    hint: 'The program may be damaged or unusually nested. Build it again with fewer optimisations.',
  });
}
