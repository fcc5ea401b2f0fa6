import type { OperationView } from '@drvs/contracts';
import { describe, expect, test } from '@jest/globals';
import { HttpPeer, json, problem, type Responder } from '../testing/http-peer.js';
import { ApiClient } from './client.js';
import { followOutput } from './output-stream.js';

async function withPeer(
  respond: Responder,
  work: (client: ApiClient, peer: HttpPeer) => Promise<void>,
  session: { cookie: string; csrfToken: string } | null = null,
): Promise<void> {
  await using peer = await HttpPeer.start(respond);
  using client = new ApiClient({ url: peer.url, token: session ? null : 'secret', session });
  await work(client, peer);
}

describe('the client of the REST interface', () => {
  test('a problem becomes an error with its code, message, hint and field', async () => {
    await withPeer(
      (_, response) => problem(response, 422, 'InsufficientResources', 'cpu is short by 2', 'Ask for 1.'),
      async (client) => {
        await expect(client.post('/drvms', { body: {} })).rejects.toMatchObject({
          code: 'InsufficientResources',
          message: 'cpu is short by 2',
          hint: 'Ask for 1.',
        });
      },
    );
  });

  test('a change whose response was lost is sent again with the same key', async () => {
    let tries = 0;
    await withPeer(
      (_, response) => {
        if (++tries === 1) response.socket?.destroy();
        else json(response, { ok: true }, 201);
      },
      async (client, peer) => {
        expect(await client.post('/tenants', { body: { name: 'a' } })).toEqual({ ok: true });
        const keys = peer.asked.map(({ headers }) => headers['idempotency-key']);
        expect(keys).toHaveLength(2);
        expect(keys[0]).toBe(keys[1]);
        expect(peer.asked[0]!.headers.authorization).toBe('Bearer secret');
      },
    );
  });

  test.each([
    [201, 'Created', { id: '7' }],
    [409, 'StateConflict', { message: expect.stringContaining('it is not known whether') }],
    [400, 'InvalidInput', { message: 'no' }],
  ])(
    'a submission whose response was lost is repeated until the response is %d',
    async (status, code, outcome) => {
      let tries = 0;
      await withPeer(
        (_, response) => {
          if (++tries === 1) response.socket?.destroy();
          else if (tries === 2) problem(response, 504, 'Timeout', 'the primary is silent');
          else if (status === 201) json(response, { id: '7' }, status);
          else problem(response, status, code, 'no');
        },
        async (client, peer) => {
          const submitted = client.post('/drvms/{drvm}/jobs', { drvm: 'lab', body: {}, isSubmission: true });
          expect(await submitted.catch((error) => error)).toMatchObject(outcome);
          expect(new Set(peer.asked.map(({ headers }) => headers['idempotency-key'])).size).toBe(1);
        },
      );
    },
  );

  test('path parameters are encoded, unset query parameters omitted, and a POST has a body by default', async () => {
    await withPeer(
      (_, response) => json(response, {}),
      async (client, peer) => {
        await client.post('/drvms/{drvm}/snapshots/{name}/restore', { drvm: 'a/b', name: '{drvm} ?' });
        await client.delete('/nodes/{node}', { node: 'n', query: { force: true, confirm: null } });
        expect(
          peer.asked.map(({ method, path, query, body }) => [method, path, `${query}`, `${body}`]),
        ).toEqual([
          ['POST', '/api/v1/drvms/a%2Fb/snapshots/%7Bdrvm%7D%20%3F/restore', '', '{}'],
          ['DELETE', '/api/v1/nodes/n', 'force=true', ''],
        ]);
      },
    );
  });

  test('a refusal is not tried again', async () => {
    await withPeer(
      (_, response) => problem(response, 409, 'AlreadyExists', 'taken'),
      async (client, peer) => {
        await expect(client.post('/tenants', { body: {} })).rejects.toMatchObject({ code: 'AlreadyExists' });
        expect(peer.asked).toHaveLength(1);
      },
    );
  });

  test('when nobody listens that is reported within the timeout', async () => {
    using client = new ApiClient({ url: 'http://127.0.0.1:1', token: null, session: null });
    await expect(client.get('/nodes', { retryMs: 300 })).rejects.toMatchObject({ code: 'ApiUnreachable' });
  });

  test('a session sends its cookie, and its CSRF token with changes only', async () => {
    await withPeer(
      (_, response) => json(response, {}),
      async (client, peer) => {
        await client.get('/auth/me');
        await client.post('/auth/logout');
        expect(peer.asked.map(({ headers }) => [headers.cookie, headers['x-csrf-token']])).toEqual([
          ['drvs=1', undefined],
          ['drvs=1', 'token'],
        ]);
      },
      { cookie: 'drvs=1', csrfToken: 'token' },
    );
  });

  test('lists are read page after page', async () => {
    await withPeer(
      ({ query }, response) => {
        const from = Number(query.get('cursor') ?? 0);
        json(response, { items: [from, from + 1], nextCursor: from >= 4 ? null : String(from + 2) });
      },
      async (client) => expect(await client.list('/nodes')).toEqual([0, 1, 2, 3, 4, 5]),
    );
  });

  test('an operation is waited for over a restart of the API', async () => {
    let asked = 0;
    const states = ['running', 'break', 'running', 'succeeded'];
    await withPeer(
      (_, response) => {
        const state = states[asked++]!;
        if (state === 'break') response.socket?.destroy();
        else json(response, { id: 'op', state, progress: asked / 4, steps: [] });
      },
      async (client) => {
        const seen: number[] = [];
        const view: OperationView = await client.wait('op', {
          onProgress: ({ progress }) => seen.push(progress),
        });
        expect(view.state).toBe('succeeded');
        expect(seen).toEqual([0.25, 0.75, 1]);
      },
    );
  });

  test('a page that is not ours is not taken for a response', async () => {
    await withPeer(
      (_, response) => response.end('<html>router login</html>') && undefined,
      async (client) => {
        await expect(client.get('/nodes')).rejects.toMatchObject({ code: 'NotDrvs' });
      },
    );
  });
});

describe('the output of a process', () => {
  const text = Buffer.from('The quick brown fox jumps over the lazy dog. ñ漢\u0000\xff end\n', 'latin1');
  const line = (from: number, to: number, stream = 'stdout'): string =>
    `${JSON.stringify({ stream, offset: from, base64: text.subarray(from, to).toString('base64') })}\n`;
  const last = `${JSON.stringify({
    exit: { exitCode: 3, signal: null, reason: null },
    nextOffset: text.length,
    lost: 0,
  })}\n`;

  const follow = async (
    respond: Responder,
  ): Promise<{ bytes: Buffer; peer: HttpPeer; exitCode: number | undefined; isMixed?: true }> => {
    await using peer = await HttpPeer.start(respond);
    using client = new ApiClient({ url: peer.url, token: null, session: null });
    const parts: Buffer[] = [];
    const end = await followOutput(
      client,
      { drvm: 'a', pid: 1 },
      {
        write: async (_stream, bytes) => {
          parts.push(Buffer.from(bytes));
        },
      },
      { follow: true },
    );
    return { bytes: Buffer.concat(parts), peer, exitCode: end.exit?.exitCode, isMixed: end.isMixed };
  };

  test.each([
    ['stdout', true],
    ['stderr', undefined],
  ])('knows, also after a break, whether text that it got on %s is superseded', async (stream, isMixed) => {
    const end = JSON.stringify({ ...JSON.parse(last), superseded: [{ start: 0, end: 10 }] });
    const followed = await follow(({ query }, response) => {
      response.writeHead(200, { 'content-type': 'application/x-ndjson' });
      const isFirst = query.get('offset') === '0';
      response.end(isFirst ? line(0, 10).replace('stdout', stream) : `${line(10, text.length)}${end}\n`);
    });
    expect(followed.isMixed).toBe(isMixed);
  });

  test('goes on at the offset reached when the connection breaks anywhere, also within a line', async () => {
    let asked = 0;
    const { bytes, peer, exitCode } = await follow(({ query }, response) => {
      response.writeHead(200, { 'content-type': 'application/x-ndjson' });
      const from = Number(query.get('offset'));
      if (++asked === 1) {
        response.write(line(from, 10) + line(10, 20).slice(0, 15), () => response.socket?.destroy());
      } else if (asked === 2) {
        response.end(line(from, 30)); // It ends well and says nothing of the process: the API was stopped.
      } else response.end(line(from, text.length) + last);
    });
    expect(bytes).toEqual(text);
    expect(exitCode).toBe(3);
    expect(peer.asked.map(({ query }) => query.get('offset'))).toEqual(['0', '10', '30']);
  });

  test('bytes that are sent again are not said again', async () => {
    const { bytes } = await follow((_, response) => {
      response.end(line(0, 20) + line(10, 30) + line(0, 5) + line(30, text.length) + last);
    });
    expect(bytes).toEqual(text);
  });
});
