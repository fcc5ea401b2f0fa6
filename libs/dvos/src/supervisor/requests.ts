/** Routes requests about the whole DRVM to the primary, and retries them while that moves. */
import { setTimeout as delay } from 'node:timers/promises';
import {
  DrvsError,
  hasTag,
  isInconclusive,
  isSession,
  OUTCOME_UNKNOWN,
  policyOf,
  type RpcContext,
} from '@drvs/contracts';
import type { Transport } from '@drvs/drvmm-core';
import { Deadline } from '@drvs/drvmm-core/async';
import { ForwardedCall, PrimaryUnreachable, redirectTargetOf } from '../driver/forwarded-call.js';
import { askerOf, type DrvmMethod, forward, invoke, type Params, type Reply } from '../driver/methods.js';
import { OpenRequests } from './people/open-requests.js';
import type { Primary, Role } from './role.js';
import type { Peers } from './slice/peers.js';
import type { Slice } from './slice/slice.js';

const MAX_ATTEMPTS = 100;
const RETRY_MS = 100;
/** How long a check of the term is reused. Far less than the silence after which a primary is replaced. */
const CONFIRMED_FOR_MS = 1_000;

export class Requests {
  readonly #open = new OpenRequests();
  #confirmation: { primary: Primary; deadline: Deadline; done: Promise<void> } | undefined;

  constructor(
    private readonly role: Role,
    private readonly slice: Slice,
    private readonly peers: Peers,
    private readonly transport: Transport,
  ) {}

  async request<M extends DrvmMethod>(method: M, params: Params<M>, context: RpcContext): Promise<Reply<M>> {
    const { role } = this;
    const call = new ForwardedCall(method, params, context);
    const isDirect = method === 'port.connect' && (params as Params<'port.connect'>).isDirect;
    for (let attempt = 1; ; attempt++) {
      const { epoch, index } = role.place;
      if (isDirect && index !== this.peers.self) throw role.redirect();
      try {
        return call.finalResponse(
          await this.#route(method, call.params as Params<M>, call.context),
        ) as Reply<M>;
      } catch (error) {
        context.signal.throwIfAborted();
        const place = redirectTargetOf(error);
        if (place !== null) role.learn(place);
        const hasMoved = role.place.epoch > epoch;
        const isGone = DrvsError.from(error).code === 'NodeUnreachable' && call.isRepeatable && hasMoved;
        if (attempt >= MAX_ATTEMPTS || (place === null && !isGone)) {
          // A former primary may have accepted it.
          if (attempt === 1 || policyOf(method).retry !== 'with-key' || !isInconclusive(error)) throw error;
          throw DrvsError.fromBody({ ...DrvsError.from(error).toBody(), details: OUTCOME_UNKNOWN });
        }
        if (!hasMoved) await delay(RETRY_MS);
      }
    }
  }

  async #route<M extends DrvmMethod>(method: M, params: Params<M>, context: RpcContext): Promise<Reply<M>> {
    const { index } = this.role.place;
    if (index === this.peers.self) return this.serve(method, params, context);
    const primary = this.transport.control(index);
    if (primary === undefined) throw new PrimaryUnreachable(this.peers.nameOf(index));
    return forward(primary, method, params, context);
  }

  /** A request is forwarded only once: if the primary is elsewhere, the error says where. */
  async serve<M extends DrvmMethod>(method: M, params: Params<M>, context: RpcContext): Promise<Reply<M>> {
    const { role } = this;
    const changesFiles = policyOf(method).rights === 'file' && !hasTag(method, 'keepsFiles');
    const runsCommand = method === 'stream.open' && isSession((params as Params<'stream.open'>).target);
    if (role.primary && (changesFiles || runsCommand)) await this.#confirmTerm(role.primary);
    // A move may be waiting for the end of this connection, which only the present primary has.
    const mustWait = (): boolean => role.isChanging && !(method === 'port.write' && role.primary !== null);
    if (mustWait()) await role.settled(context.signal);
    const { primary } = role;
    if (mustWait()) {
      throw new DrvsError('ContainerUnreachable', 'the DRVM’s primary is starting or moving', {
        hint: 'Try again.',
      });
    }
    if (primary === null)
      throw (role.place.index === this.peers.self && (this.slice.failure ?? role.failure)) || role.redirect();
    const admission = primary.admit(method, params, context.signal);
    if (admission) await admission;
    const methods = { ...primary.methods, 'home.move': ({ to }: Params<'home.move'>) => role.move(to) };
    const { spec, outsideFreeze, track, people, connections } = primary.system.parts;
    const work = async (): Promise<Reply<M>> => invoke(spec().dvos, methods, method, params, context);
    const asker = people.table && askerOf(params);
    // A manager writes in the homes of others too.
    const uid = changesFiles && asker && asker.access !== 'manage' ? people.find(asker)?.uid : undefined;
    const begin = (): Promise<Reply<M>> => (changesFiles ? outsideFreeze(work, uid) : work());
    const reply = asker ? this.#open.run(asker.id, begin, connections.count) : begin();
    return hasTag(method, 'waits') ? reply : track(reply);
  }

  /**
   * For requests whose effect no journal records. One may have waited in a socket while this node hung, until its sender
   * cancelled it and repeated it at a successor.
   */
  #confirmTerm(primary: Primary): Promise<void> {
    if (this.#confirmation?.primary !== primary || this.#confirmation.deadline.hasPassed) {
      const deadline = new Deadline(CONFIRMED_FOR_MS);
      this.#confirmation = { primary, deadline, done: primary.system.parts.table.confirmTerm() };
    }
    return this.#confirmation.done;
  }
}
