/**
 * What a DVOS does for a whole DRVM, in groups. Its primary implements them; parameters arrive validated. Names, parameters
 * and results are those of ContainerMethods, so the compiler checks each kind against the wire contract.
 */
import {
  Asker,
  type ContainerMethod,
  ContainerMethods,
  DrvsError,
  type DvosFeature,
  type DvosKind,
  isContainerMethod,
  type MethodWith,
  methodsWhere,
  msg,
  policyOf,
  type RpcContext,
  type RpcPeer,
  requireFeature,
  unknownMethod,
  type WithBody,
  withBody,
} from '@drvs/contracts';
import type { z } from 'zod';

/** All but the lifecycle of a single container. */
export type DrvmMethod = Exclude<ContainerMethod, MethodWith<{ route: 'container' }>>;

export type Params<M extends ContainerMethod> = z.output<(typeof ContainerMethods)[M]['params']>;
export type Result<M extends ContainerMethod> = z.input<(typeof ContainerMethods)[M]['result']>;
export type Reply<M extends ContainerMethod> = Result<M> | WithBody<Result<M>>;

type Group<Names extends string> = {
  [M in Extract<DrvmMethod, Names>]: (params: Params<M>, context: RpcContext) => Reply<M> | Promise<Reply<M>>;
};

export type ProcessMethods =
  Group<`process.${'start' | 'list' | 'listEnded' | 'kill' | 'wait' | 'output' | 'acknowledge' | 'detach'}`>;
export type FileMethods = Group<Exclude<MethodWith<{ rights: 'file' }>, 'file.setMode'>>;
export type ModeMethods = Group<'file.setMode'>;
export type ArchiveMethods = Group<`archive.${string}`>;
export type PrimaryMethods = Group<'home.move'>;

/** The groups that a kind implements if it declares the capability of that name. */
export type OptionalMethods = { [F in DvosFeature]: Group<MethodWith<{ feature: F }>> };

export type DrvmMethods = ProcessMethods &
  FileMethods &
  ArchiveMethods &
  PrimaryMethods &
  Partial<Group<DrvmMethod>>;

/** @throws DrvsError StateConflict when the kind lacks the method's capability */
export function invoke<M extends DrvmMethod>(
  kind: DvosKind,
  methods: DrvmMethods,
  method: M,
  params: Params<M>,
  context: RpcContext,
): Reply<M> | Promise<Reply<M>> {
  const handler = methods[method] as
    | ((params: Params<M>, context: RpcContext) => Reply<M> | Promise<Reply<M>>)
    | undefined;
  if (handler !== undefined) return handler(params, context);
  const { feature } = policyOf(method);
  if (feature !== undefined) requireFeature(kind, feature);
  throw new DrvsError('Internal', `the ${kind} driver does not implement ${method}`);
}

/** Passes a request to another container, with its body, chunks and cancellation. It may wait as long as a process runs. */
export async function forward<M extends DrvmMethod>(
  peer: RpcPeer,
  method: M,
  params: Params<M>,
  context: RpcContext,
): Promise<Reply<M>> {
  const { result, body } = await peer.call(method, params, {
    body: context.body,
    signal: context.signal,
    timeoutMs: Number.POSITIVE_INFINITY,
    onChunk: (chunk, bytes) => context.chunk(chunk, bytes),
  });
  return (body.length > 0 ? withBody(result, body) : result) as Reply<M>;
}

/** Serves the requests that another container forwards. */
export function serveForwarded(
  peer: RpcPeer,
  serve: <M extends DrvmMethod>(method: M, params: Params<M>, context: RpcContext) => Promise<Reply<M>>,
): void {
  for (const method of methodsWhere(({ route }) => route !== 'container') as DrvmMethod[]) {
    peer.handle(method, (params, context) => serve(method, parseParameters(method, params), context));
  }
}

/** @throws DrvsError InvalidInput */
export function parseParameters<M extends ContainerMethod>(method: M, params: unknown): Params<M> {
  if (!isContainerMethod(method)) throw unknownMethod(msg`a container has no method ${String(method)}`);
  const parsed = (ContainerMethods[method].params as z.ZodType).safeParse(params ?? {});
  const asker = askerOf(params);
  if (parsed.success) return (asker ? { ...(parsed.data as object), asker } : parsed.data) as Params<M>;
  const [issue] = parsed.error.issues;
  const field = issue?.path.join('.');
  throw new DrvsError('InvalidInput', msg`${method}: ${field ? `${field}: ` : ''}${issue?.message}`, {
    field,
  });
}

/** Undefined for the control plane's own work, and where the DRVM does not tell people apart. */
export const askerOf = (params: unknown): Asker | undefined =>
  Asker.optional().parse((params as { asker?: unknown } | null)?.asker);
