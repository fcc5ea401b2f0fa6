import { beforeAll, expect, test } from '@jest/globals';
import { buildCommandLine, runCommand } from '../testing/command-line.js';
import { HttpPeer, json } from '../testing/http-peer.js';

beforeAll(buildCommandLine, 120_000);

test.each([
  ['running', null, 'cancelling'],
  ['cancelled', '2026-03-01T12:00:00Z', 'cancelled'],
])('`op cancel` of an operation that is then %s says whether it has ended', async (state, endedAt, word) => {
  await using api = await HttpPeer.start((_asked, response) =>
    json(response, { id: 'op-1', state, endedAt }),
  );
  const { stdout } = await runCommand(['op', 'cancel', 'op-1'], { DRVS_URL: api.url });
  expect(String(stdout)).toBe(`op-1: ${word}\n`);
});
