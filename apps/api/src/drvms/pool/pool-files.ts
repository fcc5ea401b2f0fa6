import {
  type ContainerMethod,
  ContainerMethods,
  capabilitiesOf,
  DrvsError,
  type Heir,
  HomeConversion,
  hasOfflineFiles,
  hasTag,
  type Localizable,
  msg,
  NODE_DOWN_AFTER_MS,
  type RpcCallOptions,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { ContainerParams, ContainerResult, Reply } from '../../cluster/agents/agent-link.js';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { operationRepository } from '../../operations/operation.repository.js';
import { Database } from '../../platform/database/database.js';
import { peopleSettingsOf } from '../access/drvm-people.js';
import type { DrvmRow } from '../model/drvm-view.js';
import { primarySliceOf } from '../model/primary-slice.js';

/** Further nodes of the pool that are tried when the DRVM's own are away. */
const MAX_OTHER_NODES = 3;

/** A conversion visits every file. */
const CONVERSION_TIMEOUT_MS = 3_600_000;

/** Calls the file API of one DRVM. */
export type FileCall = <M extends ContainerMethod>(
  method: M,
  params: ContainerParams<M>,
  options?: RpcCallOptions,
) => Promise<Reply<ContainerResult<M>>>;

type NodeCall = (method: string, params: object, options?: RpcCallOptions) => Promise<Reply<unknown>>;

/** Reaches the files of a DRVM in a storage pool through an agent, with no container and no quota. */
@Injectable()
export class PoolFiles {
  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
  ) {}

  /** @returns null if it has no pool, or no agent can serve it */
  async open(drvm: DrvmRow): Promise<FileCall | null> {
    const { id: drvmId, dvos } = drvm;
    const { filesRoot } = capabilitiesOf(dvos);
    if (!hasOfflineFiles(dvos) || drvm.state === 'creating' || drvm.awaitsRestore) return null;
    // Only its primary knows who may read what.
    if (peopleSettingsOf(drvm.request).accounts) return null;
    for await (const node of this.nodesOf(drvm)) {
      const call: FileCall = async (method, params, options) => {
        const agent = await this.links.direct(await this.links.reach(node.id, node.name), { waits: false });
        const send = (): Promise<Reply<unknown>> =>
          agent.call('pool.callFiles', { drvmId, dvos, method, params }, options);
        const { result, body } = await (hasTag(method, 'keepsFiles') ? send() : this.changing(drvmId, send));
        return { result: ContainerMethods[method].result.parse(result) as never, body };
      };
      if (await call('file.stat', { path: filesRoot }).catch(() => null)) return call;
    }
    return null;
  }

  /** A call that changes nothing, and that needs no rights of a person. @throws DrvsError when no node reaches the files */
  call(drvm: DrvmRow, method: ContainerMethod, params: object): Promise<Reply<unknown>> {
    const hint = msg`Start it first: drvs drvm start ${drvm.name}`;
    return this.#onFirstNode(drvm, hint, (call) => call(method, params));
  }

  /** @returns the call that converts the DRVM's files for personal accounts. @throws DrvsError when no node reaches them */
  conversionOf(drvm: DrvmRow, heir: Heir | undefined): Promise<() => Promise<unknown>> {
    const { id: drvmId, dvos, linuxNumber: number } = drvm;
    return this.#onFirstNode(drvm, msg`Start and stop the DRVM, and try again.`, async (call) => {
      await call('file.stat', { path: capabilitiesOf(dvos).filesRoot });
      const convert = (): Promise<unknown> =>
        call(HomeConversion.method, { number, mayRefuse: true, heir }, { timeoutMs: CONVERSION_TIMEOUT_MS });
      return () => this.changing(drvmId, convert);
    });
  }

  /** Tries `work` on one node after another. @throws the last failure, or an error with `hint` if no node is up */
  async #onFirstNode<T>(drvm: DrvmRow, hint: Localizable, work: (call: NodeCall) => Promise<T>): Promise<T> {
    const { id: drvmId, dvos, name } = drvm;
    let failure: unknown = new DrvsError(
      'StateConflict',
      msg`no node that reaches the files of ${name} is up`,
      { hint },
    );
    for await (const node of this.nodesOf(drvm)) {
      try {
        const agent = await this.links.reach(node.id, node.name);
        const call: NodeCall = (method, params, options) =>
          agent.call('pool.callFiles', { drvmId, dvos, method, params }, options);
        return await work(call);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  /** Runs a change to the files of a stopped DRVM. It is no operation, so the backup schedule would not know of it. */
  async changing<T>(drvmId: string, change: () => Promise<T>): Promise<T> {
    const record = (): Promise<void> =>
      operationRepository.outdateBackups(this.database.unrestricted, drvmId);
    // Before, as this process may end meanwhile; and after, for a backup that has begun meanwhile.
    await record();
    try {
      return await change();
    } finally {
      await record();
    }
  }

  /** The primary's node first, whose cache of the pool is the newest. */
  async *nodesOf(drvm: DrvmRow): AsyncGenerator<{ id: string; name: string }> {
    const { node } = primarySliceOf(drvm);
    const upSince = new Date(Date.now() - NODE_DOWN_AFTER_MS);
    const nodes = this.database.unrestricted.node;
    // The caller's row may be minutes old, as in the capture of an image.
    const own = await nodes.findUnique({
      where: { id: node.id },
      select: { foundTraits: true, lastSeenAt: true },
    });
    if (own?.lastSeenAt && own.lastSeenAt > upSince) yield node;
    const pools = own?.foundTraits.filter((trait) => trait.startsWith('pool:')) ?? [];
    yield* await nodes.findMany({
      where: { id: { not: node.id }, lastSeenAt: { gt: upSince }, foundTraits: { hasSome: pools } },
      select: { id: true, name: true },
      orderBy: { name: 'asc' },
      take: MAX_OTHER_NODES,
    });
  }
}
