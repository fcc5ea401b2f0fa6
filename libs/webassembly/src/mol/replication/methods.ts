import { DrvsError, msg, type RpcPeer } from '@drvs/contracts';
import { ReplicaSetCommand } from '@drvs/drvmm-core';
import { z } from 'zod';

/** What the containers of a replicated DRVM say to each other, over the control lane, besides SwitchoverMethods. */
const ReplicaMethods = {
  /** Body: a frame of the consensus group. May be lost. */
  'replica.frame': z.object({}),
  /** To whoever may lead the group; it responds with the configuration after the command, or with who leads (null: nobody). */
  'replica.charter': z.object({ command: ReplicaSetCommand }),
  /** From the primary to its followers. Body: an instrumented program of a living process. */
  'replica.program': z.object({ hash: z.string().regex(/^[0-9a-f]{64}$/) }),
  /** Whether this container reaches that one in that incarnation. */
  'replica.hears': z.object({ index: z.int(), life: z.string() }),
  /** From a follower: nobody reaches that container in that incarnation, so the session with it is to end now. */
  'replica.unheard': z.object({ index: z.int(), life: z.string() }),
  /** Response: the indexes of the group's voters, or null if this container knows no leader. */
  'replica.voters': z.object({}),
  /** From the primary: it stops. A replica that stops too waits for its last writes. */
  'replica.closing': z.object({}),
  'replica.ping': z.object({}),
  /** From a follower: it wants to serve reads. Response: `Granted`. */
  'replica.lease': z.object({}),
  /** From the primary: the receiver is no longer a replica, and serves no reads. */
  'replica.dismissed': z.object({}),
} as const;
type ReplicaMethod = keyof typeof ReplicaMethods;
type ReplicaParams<M extends ReplicaMethod> = z.output<(typeof ReplicaMethods)[M]>;

/** One call. @throws DrvsError ContainerUnreachable when there is no link, and the peer's error */
export async function callReplica<M extends ReplicaMethod>(
  rpc: RpcPeer | undefined,
  method: M,
  params: z.input<(typeof ReplicaMethods)[M]>,
  options: { body?: Uint8Array; timeoutMs?: number } = {},
): Promise<unknown> {
  if (rpc === undefined) throw new DrvsError('ContainerUnreachable', msg`no handler for ${method}`);
  return (await rpc.call(method, params, options)).result;
}

export const handleReplica =
  (rpc: RpcPeer) =>
  <M extends ReplicaMethod>(method: M, work: (params: ReplicaParams<M>, body: Uint8Array) => unknown) =>
    rpc.handle(method, (params, { body }) =>
      work(ReplicaMethods[method].parse(params) as ReplicaParams<M>, body),
    );
