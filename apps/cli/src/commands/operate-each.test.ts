import { beforeAll, expect, test } from '@jest/globals';
import { buildCommandLine, runCommand } from '../testing/command-line.js';
import { HttpPeer, json, problem } from '../testing/http-peer.js';

const TIMEOUT_MS = 60_000;
beforeAll(() => buildCommandLine(), TIMEOUT_MS);

/** `gone` does not exist, and the operation of `stuck` fails. An operation's id is its DRVM's name. */
const startApi = () =>
  HttpPeer.start(({ path }, response) => {
    const [, kind, id] = /\/(drvms|operations)\/(\w+)/.exec(path) ?? [];
    const operation = { id, kind: 'drvm.stop', subject: `drvm/${id}`, steps: [], progress: 0, error: null };
    if (id === 'gone') return problem(response, 404, 'NotFound', 'there is no DRVM gone', 'See the list.');
    if (kind === 'drvms') return json(response, { ...operation, state: 'queued', endedAt: null }, 202);
    const failure = {
      state: 'failed',
      error: { code: 'NodeUnreachable', message: 'node2 is down', hint: 'Wait.' },
    };
    json(response, {
      ...operation,
      state: 'succeeded',
      endedAt: '2027-01-01T00:00:00Z',
      ...(id === 'stuck' && failure),
    });
  });

test(
  'several DRVMs are stopped once each, and every failure is reported without stopping the rest',
  async () => {
    await using api = await startApi();
    const ended = await runCommand(['drvm', 'stop', 'a', 'gone', 'stuck', 'b', 'a'], { DRVS_URL: api.url });
    expect([ended.code, String(ended.stdout)]).toEqual([1, 'a is stopped\nb is stopped\n']);
    expect(ended.stderr).toContain(
      'gone: there is no DRVM gone. See the list.\nstuck: node2 is down. Wait.\n',
    );
    expect(ended.stderr).toContain('2 of 4 failed: gone, stuck');
    expect(api.asked.filter(({ method }) => method === 'POST')).toHaveLength(4);
  },
  TIMEOUT_MS,
);

test(
  'with --no-wait the ids are printed, and with --json one entry for each DRVM',
  async () => {
    await using api = await startApi();
    const started = await runCommand(['drvm', 'start', 'a', 'stuck', '--no-wait'], { DRVS_URL: api.url });
    expect([started.code, String(started.stdout)]).toEqual([0, 'a\nstuck\n']);
    const deleted = await runCommand(['drvm', 'delete', 'gone', 'a', '--yes', '--json'], {
      DRVS_URL: api.url,
    });
    expect(JSON.parse(String(deleted.stdout))).toMatchObject([
      { name: 'gone', operation: null, error: { code: 'NotFound' } },
      { name: 'a', operation: { state: 'succeeded' }, error: null },
    ]);
    expect(JSON.parse(deleted.stderr)).toMatchObject({ details: { failed: ['gone'] } });
  },
  TIMEOUT_MS,
);

test.each(['drvm delete', 'guest reset'])(
  'without a terminal, %s refuses and sends nothing',
  async (command) => {
    await using api = await startApi();
    const refused = await runCommand([...command.split(' '), 'a', '--json'], { DRVS_URL: api.url });
    expect(refused.code).toBe(2);
    expect(JSON.parse(refused.stderr)).toMatchObject({
      code: 'ConfirmationRequired',
      hint: expect.stringContaining('--yes'),
    });
    expect(api.asked.filter(({ method }) => method !== 'GET')).toEqual([]);
  },
  TIMEOUT_MS,
);
