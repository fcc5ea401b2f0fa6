import { beforeAll, expect, test } from '@jest/globals';
import { buildCommandLine, runCommand } from '../testing/command-line.js';
import { HttpPeer, json } from '../testing/http-peer.js';

const lease = {
  drvm: 'aula',
  state: 'active',
  startsAt: '2027-03-01T03:00:00.000Z',
  endsAt: '2027-07-15T03:00:00.000Z',
  filesUntil: null,
  keepSeconds: 7_776_000,
  idleAction: null,
  idleAfterSeconds: null,
  idleSince: null,
  extensions: 0,
};

beforeAll(() => buildCommandLine(), 60_000);

async function run(...words: string[]) {
  await using peer = await HttpPeer.start((_, response) => json(response, lease));
  const { code, stdout, stderr } = await runCommand(words, {
    DRVS_URL: peer.url,
    TZ: 'America/Argentina/Buenos_Aires',
  });
  const sent = peer.asked.map(({ method, body }) => [method, JSON.parse(String(body))]);
  return { code, stdout: String(stdout), stderr, sent };
}

test('a new end includes its local day, is sent alone, and printed with its zone', async () => {
  const { sent, stdout } = await run('drvm', 'lease', 'aula', '--until', '2027-07-15');
  expect(sent).toEqual([['PUT', { endsAt: '2027-07-16T02:59:59.999Z' }]]);
  expect(stdout).toMatch(/Until: +2027-07-15T03:00:00.000Z \(.*15 Jul 2027.*00:00 GMT-3\)/);
}, 30_000);

test('--keep is not dropped beside --extend', async () => {
  const { sent } = await run('drvm', 'lease', 'aula', '--extend', '1d', '--keep', '90d');
  expect(sent).toEqual([
    ['POST', { bySeconds: 86_400 }],
    ['PUT', { keepSeconds: 7_776_000 }],
  ]);
}, 30_000);

test.each([
  ['drvm lease aula --until 01/07/2027', 'it can mean 1 July or 7 January'],
  ['usage --from 2027-02-30', 'is not a day of the calendar'],
])(
  '%s is wrong usage, and nothing is sent',
  async (line, message) => {
    expect(await run(...line.split(' '))).toMatchObject({
      code: 2,
      sent: [],
      stderr: expect.stringContaining(message),
    });
  },
  30_000,
);
