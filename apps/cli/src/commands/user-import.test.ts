import { PassThrough } from 'node:stream';
import { expect, test } from '@jest/globals';
import { Command } from 'commander';
import { Exit } from '../failure.js';
import { Shell } from '../shell.js';
import { HttpPeer, json } from '../testing/http-peer.js';
import { registerUserImport } from './user-import.js';

const ROW = { line: 2, name: 'milos', displayName: 'Miloš', outcome: 'new', column: null, error: null };

test.each([
  ['in a terminal, after a yes', true, [], 'y', [true, undefined]],
  ['in a terminal, after a no', true, [], 'n', [true]],
  ['with --yes', true, ['--yes'], '', [undefined]],
  ['without a terminal', false, [], '', [undefined]],
])('a roster is previewed and imported as asked: %s', async (_, isTTY, options, reply, dryRuns) => {
  await using api = await HttpPeer.start((_, response) => json(response, { rows: [ROW], notices: [] }));
  const stream = () => Object.assign(new PassThrough(), { isTTY }) as never;
  using shell = new Shell({ DRVS_URL: api.url, DRVS_TOKEN: 'token' }, stream(), stream(), stream());
  let shown = '';
  shell.stderr.on('data', (chunk) => {
    shown += chunk;
    if (String(chunk).includes('[y/N]')) shell.stdin.write(`${reply}\n`);
  });
  const program = new Command();
  registerUserImport(program, shell);
  const ended = program.parseAsync(['import', import.meta.filename, ...options], { from: 'user' });
  await (reply === 'n' ? expect(ended).rejects.toBeInstanceOf(Exit) : ended);
  expect(api.asked.map(({ body }) => JSON.parse(String(body)).dryRun)).toEqual(dryRuns);
  expect(/Miloš.*Import this roster/s.test(shown)).toBe(reply !== '');
});
