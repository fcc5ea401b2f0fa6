/** Calls about a whole DRVM, which are made to any of its containers and served by the primary. */
import {
  type ContainerMethod,
  DrvsError,
  HomePlace,
  isRepeatable,
  msg,
  policyOf,
  type RpcContext,
} from '@drvs/contracts';

/** There is no link to the primary: the call was not made. */
export class PrimaryUnreachable extends DrvsError {
  constructor(name: string) {
    super('ContainerUnreachable', msg`the DRVM’s primary node ${name} is not responding`, {
      hint: 'Check `drvs node list`; files and processes are managed on that node.',
    });
  }
}

/** A call to the primary across its retries: output continues where it was. */
export class ForwardedCall {
  params: unknown;
  readonly context: RpcContext;
  /** Doing it a second time does no harm. */
  readonly isRepeatable: boolean;
  readonly #resumes: boolean;
  #lost = 0;

  constructor(method: ContainerMethod, params: unknown, context: RpcContext) {
    this.isRepeatable = isRepeatable(method, params);
    this.#resumes = policyOf(method).retry === 'resume';
    this.params = params;
    this.context = context;
    if (!this.#resumes) return;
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
    if (!this.#resumes) return response;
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
