/** The supervisors of the DRVM, this one included: a call or frame to itself takes the same path as one to a peer. */
import {
  type ContainerPeer,
  type ContainerSpec,
  DrvsError,
  type FramePipe,
  msg,
  type RpcCallOptions,
  type RpcContext,
  RpcPeer,
  type RpcReply,
} from '@drvs/contracts';
import type { Transport } from '@drvs/drvmm-core';

type PeerHandler = (params: unknown, context: RpcContext, from: number) => unknown;

export class Peers {
  readonly self: number;
  /** Receives the frames that `send` sends. */
  onFrame: (from: number, frame: Uint8Array) => void = () => {};
  /** Runs before each call of a peer is served, and throws to refuse it. */
  admit: (method: string, from: number) => void = () => {};
  readonly #handlers = new Map<string, PeerHandler>();
  readonly #loopback = loopback();

  constructor(
    private readonly transport: Transport,
    private readonly spec: () => ContainerSpec,
  ) {
    this.self = spec().index;
  }

  all(): readonly ContainerPeer[] {
    return this.spec().peers;
  }

  has(index: number): boolean {
    return this.all().some((peer) => peer.index === index);
  }

  nameOf(index: number): string {
    return this.all().find((peer) => peer.index === index)?.nodeName ?? `node ${index}`;
  }

  /** @throws DrvsError NotFound */
  indexOf(name: string): number {
    const peer = this.all().find(({ nodeName }) => nodeName === name);
    if (peer !== undefined) return peer.index;
    const names = this.all().map(({ nodeName }) => nodeName);
    throw new DrvsError('NotFound', msg`the DRVM has no node named ${name}`, {
      hint: msg`Its nodes are ${names.join(', ')}.`,
    });
  }

  isUp(index: number): boolean {
    return index === this.self || this.transport.isUp(index);
  }

  /** Register handlers before the transport starts. */
  handle(method: string, handler: PeerHandler): void {
    this.#handlers.set(method, handler);
    this.#loopback.server.handle(method, (params, context) => handler(params, context, this.self));
  }

  /** Serves a new session's control lane. */
  serve(from: number, rpc: RpcPeer): void {
    for (const [method, handler] of this.#handlers)
      rpc.handle(method, (params, context) => {
        this.admit(method, from);
        return handler(params, context, from);
      });
  }

  async call<R = unknown>(
    index: number,
    method: string,
    params: unknown,
    options?: RpcCallOptions,
  ): Promise<RpcReply<R>> {
    const rpc = index === this.self ? this.#loopback.client : this.transport.control(index);
    if (rpc !== undefined) return rpc.call<R>(method, params, options);
    throw this.unreachable(index);
  }

  /** The buffer of a large body from that peer may take the next one. */
  giveBack(index: number, body: Uint8Array): void {
    this.transport.control(index)?.pipe.giveBack?.(body);
  }

  unreachable(index: number): DrvsError {
    return new DrvsError('NodeUnreachable', msg`${this.nameOf(index)} is not responding`, {
      hint: 'See `drvs node list`, then try again.',
    });
  }

  /** In order, while the session lasts. @returns false when the peer is behind */
  send(index: number, frame: Uint8Array): boolean {
    if (index !== this.self) return this.transport.sendIpc(index, frame);
    setImmediate(() => this.onFrame(index, frame));
    return true;
  }
}

function loopback(): { client: RpcPeer; server: RpcPeer } {
  const pipeTo = (other: () => FramePipe): FramePipe => ({
    send: (frame) => void setImmediate(() => other().onFrame?.(frame)),
    onFrame: null,
    onClose: null,
    close() {},
  });
  const client: FramePipe = pipeTo(() => server);
  const server: FramePipe = pipeTo(() => client);
  return { client: new RpcPeer(client, 'this node'), server: new RpcPeer(server, 'this node') };
}
