import { expect, test } from '@jest/globals';
import { Progress } from '../output/progress.js';
import { HttpPeer, json } from '../testing/http-peer.js';
import { ApiClient } from './client.js';
import { startProcess } from './start-process.js';

test.each([true, false])('a slow start shows progress and is sent once (terminal: %s)', async (isTTY) => {
  const shown = Promise.withResolvers<void>();
  await using api = await HttpPeer.start(async (_, response) => {
    await shown.promise;
    json(response, { pid: 7, node: 'node1' });
  });
  using client = new ApiClient({ url: api.url, token: 'token' });
  const lines: string[] = [];
  const write = (text: string) => {
    lines.push(text);
    shown.resolve();
  };
  const stderr = { isTTY, write };
  const shell = { stderr: stderr as never, note: stderr.write, progress: () => new Progress(stderr) };
  const started = await startProcess(shell, client, 'aula', { name: 'ruby', requestKey: 'key' }, 1);
  expect(started).toEqual({ pid: 7, node: 'node1' });
  expect(lines[0]).toMatch(/loading ruby: \d+ s/);
  expect(api.asked.filter(({ method }) => method === 'POST')).toHaveLength(1);
});
