import { DrvsError, msg, personalShare } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { type Actor, ownerIdOf } from '../access/actor.js';
import { clientNetwork } from '../http/client-network.js';
import type { Rate } from '../settings/settings.js';
import { SettingsService } from '../settings/settings.service.js';
import { SubscriptionSlots } from './subscription-slots.js';
import { TokenBuckets } from './token-buckets.js';

const FRESH_MS = 2_000;
/** Lets a lecture hall behind one address open the sign-in page at once. */
const ANONYMOUS_RATE: Rate = { perSecond: 50, burst: 2_000 };

interface Rates {
  token: Rate | null;
  tenant: Rate | null;
  person: Rate | null;
  cluster: Rate | null;
}

interface Limit {
  kind: 'token' | 'tenant' | 'person' | 'address';
  key: string;
  rate: Rate;
}

/**
 * How many requests one token or user, and one department together, may send. Counted by each API process for itself,
 * after it is known who asks: nobody can use up the share of another. The headers are those of the IETF's draft
 * (draft-ietf-httpapi-ratelimit-headers): `RateLimit-Policy` and `RateLimit` of the tighter limit, and with 429
 * `Retry-After`.
 */
@Injectable()
export class RateLimits {
  readonly subscriptions = new SubscriptionSlots();
  readonly #buckets = new TokenBuckets();
  readonly #policies = new WeakMap<Rate, string>();
  #rates: Rates | null = null;
  #freshUntil = Number.NEGATIVE_INFINITY;

  constructor(private readonly settings: SettingsService) {}

  /** @throws DrvsError TooManyRequests with `retryAfterSeconds`; a promise only when the limits must be read first */
  charge(actor: Actor, reply: FastifyReply | undefined): void | Promise<void> {
    if (this.#rates !== null && performance.now() <= this.#freshUntil)
      return this.#charge(limitsOf(actor, this.#rates), reply);
    return this.#read().then((rates) => this.#charge(limitsOf(actor, rates), reply));
  }

  /** For a request without valid credentials. @throws DrvsError TooManyRequests */
  chargeAnonymous(address: string, reply: FastifyReply | undefined): void {
    this.#charge([{ kind: 'address', key: `a/${clientNetwork(address)}`, rate: ANONYMOUS_RATE }], reply);
  }

  #charge(limits: readonly Limit[], reply: FastifyReply | undefined): void {
    let tightest: { limit: Limit; remaining: number } | null = null;
    for (const limit of limits) {
      const { remaining, retryAfterSeconds } = this.#buckets.peek(limit.key, limit.rate);
      if (retryAfterSeconds > 0) {
        this.#setHeaders(reply, limit, 0, retryAfterSeconds);
        throw tooMany(limit, retryAfterSeconds);
      }
      if (tightest === null || remaining < tightest.remaining) tightest = { limit, remaining };
    }
    for (const limit of limits) this.#buckets.take(limit.key, limit.rate);
    if (tightest) this.#setHeaders(reply, tightest.limit, tightest.remaining - 1, 0);
  }

  async #read(): Promise<Rates> {
    const tenant = await this.settings.get('rateLimits.tenant');
    const rates = {
      token: await this.settings.get('rateLimits.token'),
      tenant,
      person: tenant && {
        perSecond: Number(personalShare(tenant.perSecond).toPrecision(12)),
        burst: Math.ceil(personalShare(tenant.burst)),
      },
      cluster: await this.settings.get('rateLimits.cluster'),
    };
    this.#rates = rates;
    this.#freshUntil = performance.now() + FRESH_MS;
    return rates;
  }

  #setHeaders(
    reply: FastifyReply | undefined,
    { kind, rate }: Limit,
    remaining: number,
    seconds: number,
  ): void {
    if (!reply || reply.sent) return;
    const policy = this.#policies.getOrInsertComputed(
      rate,
      () => `;q=${rate.burst};w=${Math.max(1, Math.ceil(rate.burst / rate.perSecond))}`,
    );
    void reply.header('ratelimit-policy', `"${kind}"${policy}`);
    void reply.header('ratelimit', `"${kind}";r=${remaining};t=${Math.ceil(seconds)}`);
  }
}

function limitsOf(actor: Actor, { token, tenant, person, cluster }: Rates): Limit[] {
  const own = actor.tenantId === null ? cluster : token;
  const limits: Limit[] = [];
  if (own) limits.push({ kind: 'token', key: `t/${actor.tokenId ?? actor.userId ?? actor.name}`, rate: own });
  if (actor.tenantId !== null && tenant)
    limits.push({ kind: 'tenant', key: `d/${actor.tenantId}`, rate: tenant });
  if (actor.tenantId !== null && ownerIdOf(actor) !== null && person)
    limits.push({ kind: 'person', key: `p/${actor.tenantId}/${ownerIdOf(actor)}`, rate: person });
  return limits;
}

function tooMany({ kind, rate }: Limit, seconds: number): DrvsError {
  const retryAfterSeconds = Math.max(1, Math.ceil(seconds));
  const whose = {
    token: 'this token or user',
    tenant: 'this department',
    person: 'this person',
    address: 'this address',
  }[kind];
  const remedy =
    kind === 'address'
      ? msg`signed-in users have a limit of their own`
      : msg`a supra-administrator can set another limit (\`drvs setting list\`)`;
  return new DrvsError('TooManyRequests', msg`${whose} may send ${rate.perSecond} requests a second`, {
    hint: msg`Wait ${retryAfterSeconds} s and try again; ${remedy}.`,
    details: { retryAfterSeconds },
  });
}
