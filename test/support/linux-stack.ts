// A stack for tests of `linux` DRVMs, and their tasks through the REST API.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT, type Stack, startStackFrom } from './stack.js';

/** Without the demo and the portal, and with the department `fisica`. */
export async function startLinuxStack(nodes: number, variables = {}, hasPortal = false): Promise<Stack> {
  const stack = await startStackFrom(
    ROOT,
    ['--no-demo', ...(hasPortal ? [] : ['--no-portal']), '--nodes', String(nodes)],
    variables,
  );
  try {
    await request(stack, 'POST', 'tenants', { name: 'fisica' });
    // On a slow host, the restart of an agent must not be taken for the loss of its node.
    await request(stack, 'PUT', 'failures/settings', { mode: 'off' });
    return stack;
  } catch (error) {
    await stack.stop();
    throw error;
  }
}

async function request(stack: Stack, method: string, path: string, sent?: object) {
  const { status, body } = await stack.rest(method, path, sent);
  if (status >= 300) throw new Error(`${method} ${path}: ${JSON.stringify(body)}`);
  return body;
}

/** @returns its pid and node */
export const startTask = (stack: Stack, drvm: string, [program, ...args]: string[], more = {}) =>
  request(stack, 'POST', `drvms/${drvm}/processes`, { program, args, ...more });

export const signalTask = (stack: Stack, drvm: string, pid: number, signal: string) =>
  request(stack, 'POST', `drvms/${drvm}/processes/${pid}/kill`, { signal });

export const supervisorPidOf = (stack: Stack, node: string, drvmId: string): number =>
  JSON.parse(readFileSync(join(stack.data, 'nodes', node, 'drvms', drvmId, 'runtime.json'), 'utf8')).process
    .pid;
