import type { DrvsError } from '@drvs/contracts';
import { Logger } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { formatThrown } from '../../platform/graphql/errors.js';
import { SESSION_ENDED_CODE } from './credential-watch.js';
import type { GraphqlContext } from './graphql-session.js';

const logger = new Logger('Subscriptions');

/**
 * A subscription: what `work` yields for as long as the client listens and its session holds. `work` must end when its
 * signal aborts.
 */
export function live<T>(
  { session, id, limits, credentialWatch }: GraphqlContext,
  work: (actor: Actor, signal: AbortSignal) => AsyncGenerator<T>,
): AsyncIterableIterator<T> {
  const shared = session.requireAuthenticated();
  // An Actor of its own: losing access to one DRVM ends no other subscription of the socket.
  const authenticated = { ...shared, actor: { ...shared.actor } };
  const stop = new AbortController();
  const generator = work(authenticated.actor, stop.signal);
  let freeSlot: () => void;
  try {
    freeSlot = limits.subscriptions.take(authenticated.actor);
  } catch (error) {
    throw formatThrown(error, (message, cause) => logger.error(message, cause));
  }
  session.subscriptions.add(id);
  let withdrawn: DrvsError | undefined;
  const unwatch = credentialWatch.watch(session.credentials, authenticated, (reason) => {
    if (reason.code === 'NotAuthenticated') session.socket?.close(SESSION_ENDED_CODE, reason.message);
    else withdrawn = reason;
    stop.abort(reason);
  });
  stop.signal.addEventListener('abort', () => {
    unwatch();
    freeSlot();
    session.subscriptions.delete(id);
  });
  const ended: IteratorResult<T> = { done: true, value: undefined };
  return {
    async next() {
      try {
        const result = await generator.next();
        if (withdrawn) throw withdrawn;
        if (result.done) stop.abort();
        return result;
      } catch (error) {
        const isStopped = stop.signal.aborted;
        stop.abort();
        if (isStopped && !withdrawn) return ended;
        throw formatThrown(withdrawn ?? error, (message, cause) => logger.error(message, cause));
      }
    },
    // Does not wait for the generator: it may itself be waiting, and sees by its signal that it is over.
    async return() {
      stop.abort();
      void generator.return(undefined).catch(() => undefined);
      return ended;
    },
    async throw(error: unknown) {
      stop.abort();
      throw error;
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}
