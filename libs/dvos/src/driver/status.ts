import { type ContainerSpec, joinMessages, type Localizable, msg, textFields } from '@drvs/contracts';
import type { ContainerOptions, ContainerStatus } from './container.js';

export type LifecycleState = 'starting' | 'running' | 'stopping';

type CommonStatus = Pick<
  ContainerStatus,
  | 'drvmId'
  | 'index'
  | 'state'
  | 'detail'
  | 'detailText'
  | 'lacksOnlyLinks'
  | 'isReady'
  | 'incarnation'
  | 'osPid'
  | 'residentBytes'
  | 'cpuMs'
  | 'links'
  | 'network'
>;

/** Null entries are ignored. */
interface Problems {
  /** The container is not ready while it has one of these, or a link is down. */
  blocking: readonly (Localizable | null)[];
  /** It is degraded, but serves. */
  other: readonly (Localizable | null)[];
}

/** The part of a status that every kind reports in the same way. */
export function commonStatus(
  { transport, incarnation }: ContainerOptions,
  spec: ContainerSpec,
  state: LifecycleState,
  problems: Problems,
): CommonStatus {
  const peers = spec.peers.filter(({ index }) => index !== spec.index);
  const unlinked = peers.filter(({ index }) => !transport.isUp(index));
  const blocking = [
    ...unlinked.map(({ nodeName }) => msg`no link to ${nodeName}`),
    ...problems.blocking.filter((problem) => problem !== null),
  ];
  const all = [...blocking, ...problems.other.filter((problem) => problem !== null)];
  const { user, system } = process.cpuUsage();
  return {
    drvmId: spec.drvmId,
    index: spec.index,
    state: state === 'running' && all.length > 0 ? 'degraded' : state,
    ...textFields('detail', joinMessages(all, '; ')),
    lacksOnlyLinks: unlinked.length > 0 && all.length === unlinked.length,
    isReady: state === 'running' && blocking.length === 0,
    incarnation,
    osPid: process.pid,
    residentBytes: process.memoryUsage.rss(),
    cpuMs: Math.round((user + system) / 1000),
    links: peers.map(({ index }) => ({
      index,
      state: transport.isUp(index) ? 'up' : 'down',
      ...(transport.isStalled?.(index) && { isStalled: true }),
    })),
    network: { ...transport.sent, receivedBytes: transport.receivedBytes },
  };
}
