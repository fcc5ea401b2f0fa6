/** Where tasks run: on the slices of a `linux` DRVM, or in the guests of a `vm` DRVM. A task's record names its place by index. */
import type { ContainerPeer, TaskIdentity, TaskUsage } from '@drvs/contracts';
import type { Peers } from '../slice/peers.js';
import {
  callPeer,
  encodeLinkFrame,
  type LinkMessage,
  NO_TIMEOUT,
  type PeerParams,
  type PeerResult,
} from '../slice/protocol.js';

const START_TIMEOUT_MS = 120_000;
/** A slice that takes longer is shown as it was last seen. */
const MEASURE_TIMEOUT_MS = 2_000;

export interface Places extends Pick<Peers, 'has' | 'nameOf' | 'indexOf' | 'isUp' | 'unreachable'> {
  /** Placement passes over those that are closed. */
  all(): readonly Pick<ContainerPeer, 'index' | 'nodeName' | 'isClosed'>[];
  /** Resolves when every task but `keep` is gone there. */
  join(
    index: number,
    params: PeerParams<'slice.join'>,
    signal: AbortSignal,
  ): Promise<PeerResult<'slice.join'>>;
  /** Starts the task's init, which then connects to the primary. */
  startTask(index: number, task: TaskIdentity): Promise<{ environment?: string[] }>;
  /** Resolves when nothing of the task runs there. @returns its last usage there */
  removeTask(index: number, pid: number): Promise<TaskUsage | null>;
  measure(index: number): Promise<TaskUsage[] | null>;
  sendToInit(index: number, message: Required<LinkMessage>): void;
  /** For places that keep a list of the others, and of the tasks' locations. */
  sendHosts?(index: number, hosts: PeerParams<'slice.hosts'>): Promise<PeerResult<'slice.hosts'>>;
  sendRoutes?(index: number, routes: PeerParams<'slice.route'>): Promise<PeerResult<'slice.route'>>;
  sendRouteChanges?(
    index: number,
    changes: PeerParams<'slice.changeRoutes'>,
  ): Promise<PeerResult<'slice.changeRoutes'>>;
}

export const slicePlaces = (peers: Peers): Places => ({
  all: () => peers.all(),
  has: (index) => peers.has(index),
  nameOf: (index) => peers.nameOf(index),
  indexOf: (name) => peers.indexOf(name),
  isUp: (index) => peers.isUp(index),
  unreachable: (index) => peers.unreachable(index),
  join: (index, params, signal) => callPeer(peers, index, 'slice.join', params, { ...NO_TIMEOUT, signal }),
  startTask: (index, task) => callPeer(peers, index, 'task.start', task, { timeoutMs: START_TIMEOUT_MS }),
  removeTask: (index, pid) => callPeer(peers, index, 'task.remove', { pid }, NO_TIMEOUT),
  measure: async (index) =>
    (await callPeer(peers, index, 'slice.measure', {}, { timeoutMs: MEASURE_TIMEOUT_MS })).tasks,
  sendToInit: (index, message) => peers.send(index, encodeLinkFrame(message)),
  sendHosts: (index, hosts) => callPeer(peers, index, 'slice.hosts', hosts),
  sendRoutes: (index, routes) => callPeer(peers, index, 'slice.route', routes),
  sendRouteChanges: (index, changes) => callPeer(peers, index, 'slice.changeRoutes', changes),
});
