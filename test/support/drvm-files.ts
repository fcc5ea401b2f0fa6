import { hash } from 'node:crypto';
import type { Stack } from './stack.js';

const content = (stack: Stack, drvm: string, path: string, init: RequestInit = {}) =>
  fetch(`${stack.url}/api/v1/drvms/${drvm}/files/content?parents=true&path=${encodeURIComponent(path)}`, {
    ...init,
    headers: { authorization: `Bearer ${stack.token}`, 'content-type': 'application/octet-stream' },
  }).then(async (response) => {
    if (!response.ok) throw new Error(`${drvm}:${path}: ${await response.text()}`);
    return Buffer.from(await response.arrayBuffer());
  });

export const putFile = (stack: Stack, drvm: string, path: string, body: RequestInit['body']) =>
  content(stack, drvm, path, { method: 'PUT', body, duplex: 'half' });

/** Every name below a directory with its kind, mode, time and the hash of its bytes. */
export async function describeFiles(stack: Stack, drvm: string, directory = '/home'): Promise<object[]> {
  const found: object[] = [];
  for (const file of await stack.list(
    `drvms/${drvm}/files?list=true&path=${encodeURIComponent(directory)}`,
  )) {
    found.push({
      ...file,
      sha256: file.kind === 'file' && hash('sha256', await content(stack, drvm, file.path)),
    });
    if (file.kind === 'directory') found.push(...(await describeFiles(stack, drvm, file.path)));
  }
  return found;
}

/** Makes a request that starts an operation. @returns the operation when it has ended */
export async function operate(stack: Stack, method: string, path: string, body?: unknown, token?: string) {
  const { status, body: accepted } = await stack.rest(method, path, body, token);
  if (status !== 202) throw new Error(`${method} ${path} answered ${status}: ${JSON.stringify(accepted)}`);
  for (const { id } = accepted.operation ?? accepted; ;) {
    const { body: operation } = await stack.rest('GET', `operations/${id}/wait`);
    if (!['queued', 'running'].includes(operation.state)) return operation;
  }
}

/** As `operate`, for a POST that must succeed. */
export async function succeed(stack: Stack, path: string, body: unknown = {}, token?: string) {
  const operation = await operate(stack, 'POST', path, body, token);
  if (operation.state !== 'succeeded') throw new Error(`POST ${path}: ${JSON.stringify(operation)}`);
  return operation;
}
