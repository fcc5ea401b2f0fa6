/** Calls about a whole DRVM, which are made to any of its containers and served by the primary. */
import { type ContainerMethod, DrvsError, HomePlace, msg, type RpcContext } from '@drvs/contracts';

/** These wait for processes, and may take forever: a switchover does not wait for them, and they are retried. */
export const WAITING_METHODS: ReadonlySet<ContainerMethod> = new Set([
  'process.wait',
  'process.awaitInputRoom',
  'process.output',
  'console.attach',
  'guest.connectScreen',
  'guest.copyDisk',
  'port.connect',
  'port.write',
  'stream.open',
  'stream.read',
  'stream.write',
  'application.start',
  'home.move',
  'system.suspend',
]);
/** Doing these a second time does no harm: they are retried when the former primary is gone before it responded. */
const REPEATABLE_METHODS: ReadonlySet<ContainerMethod> = new Set([
  'process.wait',
  'process.output',
  'console.attach',
  'process.acknowledge',
  'process.input',
  'process.awaitInputRoom',
  'process.detach',
  'console.list',
  'console.resize',
  'process.list',
  'process.listEnded',
  'process.migrate',
  'home.move',
  'device.move',
  'memory.answer',
  'pool.usage',
  'account.list',
  'account.limitDisk',
  'process.authorize',
  'task.checkMoves',
  'guest.copyDisk',
  'guest.list',
  'guest.listSnapshots',
  'job.list',
  'job.show',
  'job.output',
  'job.usage',
  'job.pause',
  'job.requeueOn',
  'job.listUnfit',
  'file.read',
  'file.stat',
  'file.list',
  'file.write',
  'file.readTree',
  'file.writeTree',
]);

/** There is no link to the primary: the call was not made. */
export class PrimaryUnreachable extends DrvsError {
  constructor(name: string) {
    super('ContainerUnreachable', msg`the DRVM’s primary node ${name} is not responding`, {
      hint: 'Check `drvs node list`; files and processes are managed on that node.',
    });
  }
}

/** Their chunks have offsets. */
const STREAMING_METHODS: ReadonlySet<ContainerMethod> = new Set(['process.output', 'console.attach']);

/** A call to the primary across its retries: output continues where it was. */
export class ForwardedCall {
  params: unknown;
  readonly context: RpcContext;
  /** Doing it a second time does no harm. */
  readonly isRepeatable: boolean;
  #lost = 0;

  constructor(method: ContainerMethod, params: unknown, context: RpcContext) {
    const { requestKey } = params as { requestKey?: string };
    this.isRepeatable = REPEATABLE_METHODS.has(method) || requestKey !== undefined;
    this.params = params;
    this.context = context;
    if (!STREAMING_METHODS.has(method)) return;
    this.context = {
      method,
      body: context.body,
      signal: context.signal,
      chunk: async (chunk, bytes = new Uint8Array(0)) => {
        const { offset } = chunk as { offset: number };
        const { offset: wanted } = this.params as { offset: number | null };
        await context.chunk(chunk, bytes);
        this.#lost += Math.max(0, offset - (wanted ?? offset));
        this.params = { ...(this.params as object), offset: offset + bytes.length };
      },
    };
  }

  /** The last attempt's response does not count what was lost before it. */
  finalResponse(response: unknown): unknown {
    if (!STREAMING_METHODS.has(this.context.method as ContainerMethod)) return response;
    const { nextOffset } = response as { nextOffset?: number };
    const lostAtEnd = nextOffset === undefined ? 0 : nextOffset - (this.params as { offset: number }).offset;
    return { ...(response as object), lost: this.#lost + lostAtEnd };
  }
}

/** The error of a container that is not the primary, or no longer. It names the one to call. */
export function redirectTo(place: HomePlace, name: string): DrvsError {
  return new DrvsError('ContainerUnreachable', msg`the DRVM’s primary is now ${name}`, {
    hint: 'Try again.',
    details: { home: place.index, homeEpoch: place.epoch },
  });
}

/** The place that `redirectTo` named; null for any other error. */
export function redirectTargetOf(error: unknown): HomePlace | null {
  if (!(error instanceof DrvsError) || error.code !== 'ContainerUnreachable') return null;
  const { home: index, homeEpoch: epoch } = error.details ?? {};
  const place = HomePlace.safeParse({ index, epoch });
  return place.success ? place.data : null;
}
