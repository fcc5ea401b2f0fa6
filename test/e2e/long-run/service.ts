// Eva's web service, and a visitor whose requests may fail only during a fault.
import { expect } from '@jest/globals';
import { eventually } from '../../support/stack.js';
import { enter } from '../interactive/applications.js';
import { rest, run, SLOW_MS } from '../interactive/site.js';
import { isAcknowledged, lossesBetween } from './faults.js';

const WEB = { name: 'web', port: 8000, memoryMiB: 40, command: ['python3', '-m', 'http.server'] };
const PATH = `drvms/lab/services/${WEB.name}`;

export const visits = { served: 0, failed: 0 };
let service: { application: string; createdAtMs: number };
let browser: Awaited<ReturnType<typeof enter>> | undefined;

async function getPage() {
  // A visit ends with the gateway.
  const visit = browser ?? (await enter(service.application, 'eva'));
  browser = undefined;
  expect(await visit.get('/page')).toMatchObject({ status: 200, text: 'hello\n' });
  browser = visit;
}

export const untilServiceResponds = () =>
  eventually('the service responds', () => getPage().then(() => true), SLOW_MS);

/** Call it before the queue fills, since waiting jobs would go first. */
export async function startService() {
  await run(`ssh lab@drvs 'echo hello >page'`, 'eva');
  const createdAtMs = Date.now();
  service = { ...(await rest('POST', 'drvms/lab/services', WEB, 'eva')), createdAtMs };
  await untilServiceResponds();
}

export async function visitService() {
  visits[(await isAcknowledged('a request to the service', getPage)) ? 'served' : 'failed']++;
}

/** Checks that only the loss of a node has restarted it. */
export async function removeService() {
  const { restarts } = await rest('GET', PATH, undefined, 'eva');
  expect(restarts).toBeLessThanOrEqual(lossesBetween(service.createdAtMs, Date.now()));
  await rest('POST', `${PATH}/control`, { action: 'remove' }, 'eva');
  browser = undefined;
}
