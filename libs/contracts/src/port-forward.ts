/** TCP connections into the tasks of a DRVM. */
import { z } from 'zod';
import type { ContainerContracts } from './method-contract.js';

/** A client of the WebSocket sends at most this many bytes that the API has not acknowledged, and so does the API. */
export const PORT_FORWARD_WINDOW_BYTES = 1024 * 1024;

const Port = z.int().min(1).max(65_535);
/** Chosen by the caller. */
const Connection = z.uuid();

export const PortMethods = {
  /**
   * Connects to a port in task `pid`, or in any task that listens on it. Chunks: `PortChunk`, with the task's
   * bytes. It returns when the connection has closed in good order; cancelling it closes the connection.
   */
  'port.connect': {
    policy: { rights: 'account', retry: 'unsafe', route: 'primary', feature: 'portForwarding' },
    tags: ['entersGuest', 'waits'],
    params: z.object({
      connection: Connection,
      port: Port,
      pid: z.int().optional(),
      /** Who connects. Another person's application is not reached. */
      user: z.string().optional(),
      /** From a published port: a server that is bound to localhost is not reached. */
      isPublic: z.boolean().default(false),
      /** A container that is not the primary names it in an error (`details.home`), and does not forward the call. */
      isDirect: z.boolean().optional(),
    }),
    result: z.object({}),
  },
  /** Sends the body, and returns when the task has room for more. One call at a time for a connection. */
  'port.write': {
    // Only the caller that opened the connection knows its random name.
    policy: { rights: 'api', retry: 'unsafe', route: 'blocks', feature: 'portForwarding' },
    tags: ['activity', 'routine', 'waits'],
    params: z.object({ connection: Connection, isEnd: z.boolean().default(false) }),
    result: z.object({}),
  },
} as const satisfies ContainerContracts;

/** The first chunk names the task, and the last one is the end of its stream. */
export const PortChunk = z.object({ pid: z.int().optional(), isEnd: z.boolean().optional() });

/** The text messages that both ends of the WebSocket send. `ack` counts bytes that were passed on since the last one. */
export const PortForwardMessage = z.union([
  z.strictObject({ ack: z.int().min(1) }),
  z.strictObject({ end: z.literal(true) }),
]);
export type PortForwardMessage = z.infer<typeof PortForwardMessage>;
