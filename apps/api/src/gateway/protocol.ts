/**
 * What a gateway asks of the API (docs/internals/gateway.md). An old gateway finishes its sessions with a new API, so
 * fields may be added here, and none removed.
 */

import { Asker, LinkTicket, methodsTagged, StartProgressView } from '@drvs/contracts';
import { z } from 'zod';

export const GATEWAY_CHANNEL_PATH = '/gateway/v1/channel';
/** A gateway's credential is derived from the API's secret for this purpose. */
export const GATEWAY_CREDENTIAL = 'gateway credential';

const Port = z.int().min(0).max(65_535);
const Done = z.object({});
const Session = z.object({ session: z.uuid() });

export const GatewaySettings = z.object({
  host: z.string(),
  sshPort: Port.optional(),
  /** In OpenSSH's format. */
  hostKey: z.string(),
  linkPort: Port,
  /** For applications. */
  webPorts: z.array(Port),
  applicationsUrl: z.object({ hostname: z.string(), port: Port, lastPort: Port.optional() }).optional(),
  tls: z.object({ cert: z.string(), key: z.string(), plainFrom: z.array(z.string()) }).optional(),
});
export type GatewaySettings = z.infer<typeof GatewaySettings>;

export const DrvmFacts = z.object({
  id: z.string(),
  name: z.string(),
  isUp: z.boolean(),
  isSuspended: z.boolean(),
  /** The name of its primary's node. */
  primary: z.string(),
  /** That node sends no heartbeats. */
  isPrimaryDown: z.boolean().optional(),
  asker: Asker.optional(),
  /** The end of the class that it runs in, if that is near or has passed; in ms since 1970. */
  classEndsAt: z.number().optional(),
});
export type DrvmFacts = z.infer<typeof DrvmFacts>;

export const Credential = z.discriminatedUnion('kind', [
  /** The gateway has verified the client's signature. */
  z.object({ kind: z.literal('key'), keyId: z.string(), drvm: z.string(), address: z.string() }),
  z.object({ kind: z.literal('cookie'), cookie: z.string(), host: z.string() }),
]);
export type Credential = z.infer<typeof Credential>;

export const GatewayMethods = {
  'gateway.settings': { params: Done, result: GatewaySettings },
  'gateway.listening': { params: z.object({ sshPort: Port.nullable() }), result: Done },
  /** Null unless the key is that of an active account. */
  'ssh.findKey': {
    params: z.object({ fingerprint: z.string() }),
    result: z.object({ id: z.string(), type: z.string() }).nullable(),
  },
  'ssh.recordFailure': { params: z.object({ address: z.string() }), result: Done },
  'application.redeem': {
    params: z.object({ ticket: z.string(), host: z.string() }),
    result: z.object({ cookie: z.string() }),
  },
  /** The API watches the credential while this channel lasts, and sends the event `session.end` when it is revoked. */
  'session.open': {
    params: Session.extend({ credential: Credential, isResumed: z.boolean() }),
    result: z.object({
      user: z.string(),
      drvm: DrvmFacts,
      /** Of a cookie: a name, or a port. */
      application: z.union([z.string(), z.int()]).optional(),
    }),
  },
  'session.describe': { params: Session, result: DrvmFacts },
  /** One step of the DRVM's start. */
  'session.wake': { params: Session, result: StartProgressView },
  'session.noteActivity': { params: Session, result: Done },
  /** Has the DRVM's container on that node open a direct link. */
  'session.invite': { params: Session.extend({ node: z.string(), ticket: LinkTicket }), result: Done },
  /** For a primary without a direct link. */
  'session.call': {
    params: Session.extend({
      method: z.enum(methodsTagged('gateway')),
      params: z.unknown(),
    }),
    result: z.unknown(),
  },
  'session.close': { params: Session, result: Done },
} as const;

export type GatewayMethod = keyof typeof GatewayMethods;
export type GatewayParams<M extends GatewayMethod> = z.output<(typeof GatewayMethods)[M]['params']>;
export type GatewayResult<M extends GatewayMethod> = z.output<(typeof GatewayMethods)[M]['result']>;
export type SessionMethod = GatewayParams<'session.call'>['method'];
