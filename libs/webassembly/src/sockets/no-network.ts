import { ENOENT } from '@drvs/drvmm-core';
import { GuestStreams } from './guest-streams.js';
import { Streams } from './streams.js';

/** For processes that have no sockets: those of `batch`, and of tests. */
export function noNetwork(): GuestStreams {
  const streams = new Streams({
    index: 0,
    post: () => {},
    isUp: () => false,
    isBehind: () => false,
    arrived: () => {},
    wake: () => {},
    soon: (work) => queueMicrotask(work),
  });
  return new GuestStreams(0, streams, () => ENOENT);
}
