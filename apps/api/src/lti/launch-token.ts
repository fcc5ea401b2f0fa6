/** Checks the ID token of an LTI 1.3 resource link launch (1EdTech Security Framework 1.0, section 5.1.3). */
import { messageOf, valueOr } from '@drvs/contracts';
import { createRemoteJWKSet, decodeJwt, errors, type JWTVerifyGetKey, jwtVerify } from 'jose';
import { z } from 'zod';
import type { LtiPlatform } from '../gen/client.js';
import { requireValidInput } from '../platform/http/valid-input.js';
import { isSecureUrl } from './lti-requests.js';
import { endpointOf } from './platform-endpoints.js';
import { ALGORITHM } from './platform-key.js';
import { PlatformId, type PlatformPerson, Profile, roleOf, Username } from './platform-person.js';

export const MAX_TOKEN_AGE_SECONDS = 600;
const CLOCK_TOLERANCE_SECONDS = 60;
const MAX_TITLE_LENGTH = 200;

export interface Launch {
  context: { platformId: string; deploymentId: string; contextId: string };
  /** What a link keeps up to date. A service that the platform does not offer is null. */
  details: { title: string; membershipsUrl: string | null; lineItemsUrl: string | null };
  person: PlatformPerson;
}

/** The portal has a message for each reason. */
type Refusal =
  | 'cookies'
  | 'ended'
  | 'expired'
  | 'inactive'
  | 'invalid'
  | 'noRoom'
  | 'replayed'
  | 'role'
  | 'signature'
  | 'unlinked'
  | 'unreachable'
  | 'unregistered';

/** @param logged for the API's log only */
export class LaunchRefused extends Error {
  constructor(
    readonly reason: Refusal,
    logged = '',
  ) {
    super(`${reason} ${logged}`.trim());
  }
}

const CLAIM = 'https://purl.imsglobal.org/spec/lti/claim/';
const ROSTER = 'https://purl.imsglobal.org/spec/lti-nrps/claim/namesroleservice';
const GRADES = 'https://purl.imsglobal.org/spec/lti-ags/claim/endpoint';
const ServiceUrl = z.string().max(2_000).refine(isSecureUrl).optional();
const Claims = Profile.extend({
  sub: PlatformId,
  nonce: z.string().max(255),
  [`${CLAIM}message_type` as const]: z.literal('LtiResourceLinkRequest'),
  [`${CLAIM}version` as const]: z.literal('1.3.0'),
  [`${CLAIM}deployment_id` as const]: PlatformId,
  [`${CLAIM}roles` as const]: z.array(z.string()),
  [`${CLAIM}context` as const]: z.object({ id: PlatformId, title: z.string().nullish() }),
  [`${CLAIM}ext` as const]: z.object({ user_username: Username }).nullish(),
  [ROSTER]: z.object({ context_memberships_url: ServiceUrl }).nullish(),
  [GRADES]: z.object({ lineitems: ServiceUrl }).nullish(),
});

/** By URL. Each caches the platform's keys, and fetches them again for an unknown one. */
const keySets = new Map<string, JWTVerifyGetKey>();

/** @throws LaunchRefused */
export async function verifyLaunch(
  token: string,
  platforms: readonly LtiPlatform[],
): Promise<{ launch: Launch; nonce: string }> {
  const unverified = valueOr(() => decodeJwt(token), null);
  if (unverified === null) throw new LaunchRefused('invalid', 'the ID token is not a JWT');
  const { iss, aud, azp } = unverified;
  // No other audience is trusted, so the token must name this tool alone.
  const parties = new Set([aud, azp ?? []].flat());
  const platform = platforms.find(
    ({ issuer, clientId }) => issuer === iss && parties.size === 1 && parties.has(clientId),
  );
  if (!platform) throw new LaunchRefused('unregistered', JSON.stringify({ iss, aud }));
  const url = endpointOf(platform, 'keys');
  const keys = keySets.getOrInsertComputed(url.href, () =>
    createRemoteJWKSet(url, { headers: { 'user-agent': 'DRVS' } }),
  );
  const { payload } = await jwtVerify(token, keys, {
    algorithms: [ALGORITHM],
    issuer: platform.issuer,
    audience: platform.clientId,
    requiredClaims: ['exp'],
    maxTokenAge: MAX_TOKEN_AGE_SECONDS,
    clockTolerance: CLOCK_TOLERANCE_SECONDS,
  }).catch((error: unknown) => {
    throw new LaunchRefused(reasonOf(error), String(messageOf(error)));
  });
  const { data: claims, error } = Claims.safeParse(payload);
  if (!claims) throw new LaunchRefused('invalid', z.prettifyError(error));
  const context = claims[`${CLAIM}context`];
  const launch: Launch = {
    context: {
      platformId: platform.id,
      deploymentId: claims[`${CLAIM}deployment_id`],
      contextId: context.id,
    },
    details: {
      title: (context.title || context.id).slice(0, MAX_TITLE_LENGTH).toWellFormed(),
      membershipsUrl: claims[ROSTER]?.context_memberships_url ?? null,
      lineItemsUrl: claims[GRADES]?.lineitems ?? null,
    },
    person: {
      subject: claims.sub,
      role: roleOf(claims[`${CLAIM}roles`]),
      displayName: claims.name,
      email: claims.email,
      username: claims[`${CLAIM}ext`]?.user_username ?? null,
    },
  };
  requireValidInput(launch);
  return { launch, nonce: claims.nonce };
}

function reasonOf(error: unknown): Refusal {
  if (error instanceof errors.JWTExpired) return 'expired';
  if (error instanceof errors.JWTClaimValidationFailed) return error.claim === 'iat' ? 'expired' : 'invalid';
  if (error instanceof errors.JWSInvalid) return 'invalid';
  const isForged = [
    errors.JWSSignatureVerificationFailed,
    errors.JWKSNoMatchingKey,
    errors.JWKSMultipleMatchingKeys,
    errors.JOSEAlgNotAllowed,
  ].some((kind) => error instanceof kind);
  return isForged ? 'signature' : 'unreachable';
}
