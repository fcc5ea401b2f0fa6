import { hash } from 'node:crypto';
import { trustingFetch, UntrustedApi } from '@drvs/client/node';
import {
  DrvsError,
  EnrolmentAnswer,
  EnrolmentStatus,
  ERROR_CODES,
  type ErrorCode,
  type NodeInventory,
} from '@drvs/contracts';
import type { ApiAddress } from '../channel/api-address.js';

const MAX_RESPONSE_BYTES = 64 * 1024;
const TIMEOUT_MS = 15_000;

/** Refused for good: another try would be refused too. */
export class EnrolmentRefused extends DrvsError {}

/**
 * Trades the one-time token for this node's credential.
 *
 * @throws EnrolmentRefused when the API says no, or is not the one of the fingerprint; any other error means that it could not be asked (try again).
 */
export async function enrol(
  api: ApiAddress,
  token: string,
  name: string,
  inventory: NodeInventory,
  signal?: AbortSignal,
): Promise<EnrolmentAnswer> {
  const { response, text } = await post(api, 'enrol', { token, name, inventory }, signal);
  if (response.ok) return EnrolmentAnswer.parse(JSON.parse(text));
  const problem = parseProblem(text);
  const message = `the API refused to enrol node ${name} (${response.status}): ${problem.detail ?? text.slice(0, 300)}`;
  // Overloaded or not up yet: not a refusal.
  if (response.status >= 500 || response.status === 429) throw new Error(message);
  const code = problem.code && problem.code in ERROR_CODES ? (problem.code as ErrorCode) : 'NotAuthenticated';
  throw new EnrolmentRefused(code, message, {
    hint:
      problem.hint ??
      'Create a new one-time token with `drvs node enroll-token` and start the agent with it.',
  });
}

/** @throws as `enrol` does */
export async function enrolmentStatus(api: ApiAddress, credential: string): Promise<EnrolmentStatus> {
  const { response, text } = await post(api, 'enrol/status', { credentialHash: hash('sha256', credential) });
  if (!response.ok) throw new Error(parseProblem(text).detail ?? `status ${response.status}`);
  try {
    return EnrolmentStatus.parse(JSON.parse(text));
  } catch {
    throw new Error("its response is another program's");
  }
}

async function post(
  { url, fingerprint }: ApiAddress,
  path: string,
  body: object,
  signal = new AbortController().signal,
): Promise<{ response: Response; text: string }> {
  const send = fingerprint === null ? fetch : trustingFetch({ fingerprint });
  const request = new Request(`${url}/agent/v1/${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
    redirect: 'error',
  });
  const response = await send(request).catch((error: unknown) => {
    if (!(error instanceof UntrustedApi)) throw error;
    throw new EnrolmentRefused(error.code, error.message, { hint: error.hint, field: 'DRVS_ENROL_TOKEN' });
  });
  return { response, text: (await response.text()).slice(0, MAX_RESPONSE_BYTES) };
}

function parseProblem(text: string): { detail?: string; hint?: string; code?: string } {
  try {
    const problem = JSON.parse(text) as Record<string, unknown>;
    const word = (name: string) =>
      typeof problem[name] === 'string' ? (problem[name] as string) : undefined;
    return { detail: word('detail') ?? word('message'), hint: word('hint'), code: word('code') };
  } catch {
    return {};
  }
}
