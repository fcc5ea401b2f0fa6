import { hash } from 'node:crypto';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { trustingAgent, UntrustedApi } from '@drvs/client/node';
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
  const { status, text } = await post(api, 'enrol', { token, name, inventory }, signal);
  if (status < 400) return EnrolmentAnswer.parse(JSON.parse(text));
  const problem = parseProblem(text);
  const message = `the API refused to enrol node ${name} (${status}): ${problem.detail ?? text.slice(0, 300)}`;
  // Overloaded or not up yet: not a refusal.
  if (status >= 500 || status === 429) throw new Error(message);
  const code = problem.code && problem.code in ERROR_CODES ? (problem.code as ErrorCode) : 'NotAuthenticated';
  throw new EnrolmentRefused(code, message, {
    hint:
      problem.hint ??
      'Create a new one-time token with `drvs node enroll-token` and start the agent with it.',
  });
}

/** @throws as `enrol` does */
export async function enrolmentStatus(api: ApiAddress, credential: string): Promise<EnrolmentStatus> {
  const { status, text } = await post(api, 'enrol/status', { credentialHash: hash('sha256', credential) });
  if (status >= 400) throw new Error(parseProblem(text).detail ?? `status ${status}`);
  try {
    return EnrolmentStatus.parse(JSON.parse(text));
  } catch {
    throw new Error("its response is another program's");
  }
}

/** Avoids `fetch`, which would add a fifth to the CPU time of the agent's start. */
async function post(
  { url, fingerprint }: ApiAddress,
  path: string,
  body: object,
  signal = new AbortController().signal,
): Promise<{ status: number; text: string }> {
  const target = new URL(`${url}/agent/v1/${path}`);
  const send = target.protocol === 'https:' ? httpsRequest : httpRequest;
  const options = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    agent: fingerprint === null ? undefined : trustingAgent({ fingerprint }),
    signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
  };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    send(target, options, resolve).on('error', reject).end(JSON.stringify(body));
  }).catch((error: unknown) => {
    if (!(error instanceof UntrustedApi)) throw error;
    throw new EnrolmentRefused(error.code, error.message, { hint: error.hint, field: 'DRVS_ENROL_TOKEN' });
  });
  const status = response.statusCode!;
  const text = (await response.setEncoding('utf8').toArray()).join('').slice(0, MAX_RESPONSE_BYTES);
  if (status >= 300 && status < 400) throw new Error(`unexpected redirect to ${response.headers.location}`);
  return { status, text };
}

/** Why a request failed. An abort has its reason as the cause, and a name with several addresses has an error for each. */
export function reasonOf(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(reasonOf).join(', ');
  const { message, cause } = error as Error;
  return cause instanceof Error && cause.message ? cause.message : message;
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
