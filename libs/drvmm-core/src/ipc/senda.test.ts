import { describe, expect, it } from '@jest/globals';
import {
  AMF_DONE,
  AMF_EMPTY,
  AMF_NOREPLY,
  AMF_NOTIFY,
  AMF_NOTIFY_ERR,
  AMF_VALID,
  ANY,
  ASYNCM,
  type AsynchronousMessage,
  EBADSRCDST,
  EDEADSRCDST,
  EDOM,
  EINVAL,
  type Endpoint,
  ETRAPDENIED,
  type IpcKernel,
  NOTIFY_MESSAGE,
  OK,
  PM,
  SERVER_PRIVILEGES,
  SUSPENDED,
  SYSTASK,
  VFS,
} from '../index.js';
import { bytes, Cluster, message, user } from './testing/kernel-cluster.js';

const entry = (destination: Endpoint, type: number, flags = AMF_VALID): AsynchronousMessage => ({
  flags,
  destination,
  result: 0,
  message: message(type),
});

/** Binds a server that records what it receives, and never replies. */
function listener(kernel: IpcKernel, self: Endpoint): [type: number, source: Endpoint][] {
  const heard: [number, Endpoint][] = [];
  const onMessage = (_self: Endpoint, { type, source }: { type: number; source: Endpoint }) =>
    void heard.push([type, source]);
  kernel.bind(self, 'server', { onMessage }, SERVER_PRIVILEGES);
  return heard;
}

/** What `self` takes now or has taken since; its types. */
function take(kernel: IpcKernel, { endpoint, owner }: ReturnType<Cluster['guest']>): number[] {
  const into = message(0);
  const isTaken = kernel.tryReceive(endpoint, ANY, into) === OK;
  return [...owner.ends.splice(0).map(([, type]) => type), ...(isTaken ? [into.type] : [])];
}

describe('a table of senda', () => {
  it('is sent without waiting, here and elsewhere, and says of each entry what became of it', () => {
    const cluster = new Cluster(2);
    const [primary, away] = cluster.kernels as [IpcKernel, IpcKernel];
    const received = listener(primary, PM);
    const heard = listener(away, SYSTASK(1));
    const [a, b] = [cluster.guest(0, 40), cluster.guest(1, 41)];
    const table = [
      entry(a.endpoint, 1),
      { ...entry(b.endpoint, 2, AMF_VALID | AMF_NOTIFY), data: bytes('rides') },
      entry(SYSTASK(1), 3),
      entry(user(99), 4, AMF_VALID | AMF_NOTIFY_ERR),
      entry(PM, 5),
      entry(a.endpoint, 6, AMF_EMPTY),
    ];
    expect(primary.senda(PM, table)).toBe(OK);
    expect(table.map(({ flags }) => flags & AMF_DONE)).toEqual([0, 0, 0, AMF_DONE, AMF_DONE, 0]);
    expect([table[3]!.result, table[4]!.result]).toEqual([EDEADSRCDST, EBADSRCDST]);
    expect(received).toEqual([[NOTIFY_MESSAGE, ASYNCM]]);
    cluster.settle();
    expect(heard).toEqual([[3, PM]]);
    expect(away.receive(b.endpoint, ANY, message(0))).toBe(OK);
    expect(Buffer.from(away.lastReplyData(b.endpoint)).toString()).toBe('rides');
    expect(primary.receive(a.endpoint, PM, message(0))).toBe(OK);
    cluster.settle();
    expect(table.map(({ flags, result }) => (flags & AMF_DONE ? result : null))).toEqual([
      OK,
      OK,
      OK,
      EDEADSRCDST,
      EBADSRCDST,
      null,
    ]);
    expect(received.length).toBe(2);
  });

  it('keeps the order of the entries for one destination, also while it moves', () => {
    const cluster = new Cluster(3);
    const [primary, , two] = cluster.kernels as [IpcKernel, IpcKernel, IpcKernel];
    listener(primary, PM);
    const b = cluster.guest(1, 41);
    const table = [1, 2, 3, 4].map((type) => entry(b.endpoint, type));
    primary.senda(PM, table);
    cluster.settle();
    cluster.move(b.endpoint, 1, 2, b.owner, 2);
    // It is given again, longer, as a sender does that has more to say.
    primary.senda(PM, [...table, entry(b.endpoint, 5)]);
    const taken: number[] = [];
    for (let i = 0; i < 5; i++) {
      cluster.settle();
      taken.push(...take(two, b));
    }
    cluster.settle();
    expect(taken).toEqual([1, 2, 3, 4, 5]);
    expect(table.every(({ flags, result }) => flags === (AMF_VALID | AMF_DONE) && result === OK)).toBe(true);
  });

  it('replies to a process that waits in a sendrec, but not with AMF_NOREPLY', () => {
    const cluster = new Cluster(1);
    const [kernel] = cluster.kernels as [IpcKernel];
    listener(kernel, PM);
    const a = cluster.guest(0, 40);
    expect(kernel.sendrec(a.endpoint, PM, message(1))).toBe(SUSPENDED);
    const table = [entry(a.endpoint, 2, AMF_VALID | AMF_NOREPLY)];
    kernel.senda(PM, table);
    expect(a.owner.ends).toEqual([]);
    kernel.senda(PM, [...table, entry(a.endpoint, 3)]);
    // In order: the second waits for the first, which waits for a receive.
    expect(a.owner.ends).toEqual([]);
    const reply = entry(a.endpoint, 4);
    kernel.senda(PM, [reply]);
    expect([a.owner.ends, reply.flags & AMF_DONE]).toEqual([[[OK, 4, PM, '']], AMF_DONE]);
    expect(kernel.tryReceive(a.endpoint, ANY, message(0))).not.toBe(OK);
  });

  it('is taken back by the next table, and with its sender', () => {
    const cluster = new Cluster(2);
    const [primary, away] = cluster.kernels as [IpcKernel, IpcKernel];
    listener(primary, PM);
    listener(primary, VFS);
    const b = cluster.guest(1, 41);
    primary.senda(PM, [entry(b.endpoint, 1)]);
    primary.senda(VFS, [entry(b.endpoint, 2)]);
    cluster.settle();
    primary.senda(PM, []);
    primary.unbind(VFS);
    cluster.settle();
    expect(away.receive(b.endpoint, ANY, message(0))).toBe(SUSPENDED);
  });

  it('reports the death of a destination, and the loss of its container', () => {
    const cluster = new Cluster(3);
    const [primary, away] = cluster.kernels as [IpcKernel, IpcKernel];
    listener(primary, PM);
    const [b, c] = [cluster.guest(1, 41), cluster.guest(2, 42)];
    const table = [entry(b.endpoint, 1), entry(b.endpoint, 2), entry(c.endpoint, 3)];
    primary.senda(PM, table);
    cluster.settle();
    away.unbind(b.endpoint);
    primary.forgetLocation(b.endpoint);
    primary.peerLost(2);
    cluster.settle();
    expect(table.map(({ result }) => result)).toEqual([EDEADSRCDST, EDEADSRCDST, EDEADSRCDST]);
  });

  it('goes along with the servers to another primary: nothing is lost, nothing comes twice', () => {
    const cluster = new Cluster(2);
    const [primary, next] = cluster.kernels as [IpcKernel, IpcKernel];
    listener(primary, PM);
    listener(next, SYSTASK(1));
    const [a, b] = [cluster.guest(0, 40), cluster.guest(1, 41)];
    const table = [entry(a.endpoint, 1), entry(b.endpoint, 2), entry(b.endpoint, 3)];
    primary.senda(PM, table);
    const toHome = entry(PM, 9);
    primary.pauseServers();
    next.senda(SYSTASK(1), [toHome]);
    const taken = take(next, b);
    let isReached = false;
    primary.barrier(() => {
      isReached = true;
    });
    cluster.settle();
    expect(isReached).toBe(true);
    const heard = listener(next, PM);
    next.pauseServers();
    const places = [a, b].map(({ endpoint }, index) => [endpoint, index, 1] as const);
    primary.dropServers(1);
    next.becomePrimary(places);
    next.senda(PM, table);
    next.resumeServers();
    for (let i = 0; i < 3; i++) {
      cluster.settle();
      taken.push(...take(next, b));
    }
    expect([take(primary, a), taken]).toEqual([[1], [2, 3]]);
    expect([heard, toHome.flags & AMF_DONE]).toEqual([[[9, SYSTASK(1)]], AMF_DONE]);
  });

  it('is refused to users, when it is too long, and when a flag is unknown', () => {
    const cluster = new Cluster(1);
    const [kernel] = cluster.kernels as [IpcKernel];
    listener(kernel, PM);
    const a = cluster.guest(0, 40);
    expect(kernel.senda(a.endpoint, [entry(PM, 1)])).toBe(ETRAPDENIED);
    expect(kernel.senda(PM, new Array(5_000).fill(entry(a.endpoint, 1)))).toBe(EDOM);
    expect(kernel.senda(PM, [entry(a.endpoint, 1, 64)])).toBe(EINVAL);
    expect(kernel.senda(PM, [entry(a.endpoint, 1, AMF_NOTIFY)])).toBe(EINVAL);
  });
});
