// A class clicks in Moodle at once, and each student's stopped DRVM starts JupyterLab and a kernel. The peer is as many bare
// starts on the host. Clients speak HTTP, since a class's browsers do not run on the node. Needs root, micromamba and 16 GiB.
import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { WebSocket } from 'ws';
import { COURSE, createCourse, installBare, startBare } from './support/jupyter.mjs';
import { settleMemory } from './support/memory.mjs';
import { requirePrograms } from './support/programs.mjs';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { startStack, words } = await source('test/support/stack.ts');
const { ltiBrowser } = await source('test/support/lti-platform.ts');

const STUDENTS = 30;
const ROUNDS = process.argv.includes('--quick') ? 1 : 3;
const MAX_KERNEL_MS = 180_000;
/** As the portal. */
const ASK_AGAIN_MS = 500;
/** Jupyter accepts any token that the cookie repeats. */
const XSRF = 'aa';
/** Servers on one host may give their kernels the same TCP port, and one of those then dies. */
const UNIX_SOCKETS = ['--KernelManager.transport=ipc', '--KernelManager.ip=kernel'];
const ids = Array.from({ length: STUDENTS }, (_, at) => `s${at}`);
requirePrograms({ micromamba: 'micromamba' });
const report = new Report();
const stack = await startStack(...words('--no-demo --no-portal --nodes 2'));
let moodle;

/** An application's host is a name below localhost. */
const send = ({ host, port }, method, path, headers) =>
  request({ host: '127.0.0.1', port, method, path, headers: { host, ...headers } }).end();

async function untilKernelIsIdle(url, cookie = '') {
  const headers = {
    cookie: `${cookie}; _xsrf=${XSRF}`,
    'x-xsrftoken': XSRF,
    origin: url.origin,
    host: url.host,
  };
  const call = async (method, path) => {
    const [response] = await once(send(url, method, path, headers), 'response');
    const body = await text(response);
    if (response.statusCode >= 300) throw new Error(`${method} ${path}: ${response.statusCode} ${body}`);
    return body;
  };
  await call('GET', '/lab');
  const kernel = `/api/kernels/${JSON.parse(await call('POST', '/api/kernels')).id}`;
  const channel = new WebSocket(`ws://127.0.0.1:${url.port}${kernel}/channels`, { headers });
  const idle = Promise.withResolvers();
  channel.onerror = ({ error }) => idle.reject(error);
  const timeout = setTimeout(
    () => idle.reject(new Error(`no kernel responds at ${url.host}`)),
    MAX_KERNEL_MS,
  );
  channel.onmessage = ({ data }) => JSON.parse(data).content.execution_state === 'idle' && idle.resolve();
  channel.onopen = () => {
    const header = { msg_id: '1', msg_type: 'kernel_info_request', session: '1', version: '5.3' };
    channel.send(JSON.stringify({ channel: 'shell', header, parent_header: {}, metadata: {}, content: {} }));
  };
  await idle.promise.finally(() => {
    clearTimeout(timeout);
    channel.close();
  });
}

async function click(id) {
  const student = ltiBrowser(stack.url);
  const drvm = new URL(await student.click(moodle, id, COURSE), stack.url).searchParams.get('drvm');
  const headers = { cookie: student.cookie(), 'x-csrf-token': (await student.get('/auth/me')).csrfToken };
  for (;;) {
    const path = `/api/v1/drvms/${drvm}/applications/jupyterlab`;
    const response = await fetch(stack.url + path, { method: 'POST', headers });
    const progress = await response.json();
    if (!response.ok || progress.position) throw new Error(`${id} cannot start: ${JSON.stringify(progress)}`);
    if (progress.url) {
      const url = new URL(progress.url);
      const [entered] = await once(send(url, 'GET', url.pathname + url.search), 'response');
      return untilKernelIsIdle(url, entered.resume().headers['set-cookie'][0].split(';')[0]);
    }
    await sleep(ASK_AGAIN_MS);
  }
}

async function secondsForAll(start) {
  await settleMemory();
  const begun = performance.now();
  await Promise.all(ids.map(start));
  return (performance.now() - begun) / 1_000;
}

async function stopAll() {
  const running = (await stack.list('drvms')).filter(({ state }) => state === 'running');
  await Promise.all(running.map(({ name }) => stack.json('drvm', 'stop', name)));
}

try {
  for (const node of ['node1', 'node2']) await stack.json('node', 'inventory', node, 'set', 'cpu.ratio=16');
  moodle = await createCourse(stack, STUDENTS, '--cpu 1 --memory 512Mi --disk 1Gi');
  const prefix = await installBare(stack);
  // These install JupyterLab in the pool, and write the peer's bytecode.
  await click(ids[0]);
  {
    await using server = await startBare(prefix, ...UNIX_SOCKETS);
    await untilKernelIsIdle(server.url);
  }
  const [ours, peers] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    await stopAll();
    {
      await using servers = new AsyncDisposableStack();
      peers.push(
        await secondsForAll(async () =>
          untilKernelIsIdle(servers.use(await startBare(prefix, ...UNIX_SOCKETS)).url),
        ),
      );
    }
    ours.push(await secondsForAll(click));
  }
  report.add({
    name: `${STUDENTS} students click at once: the last one’s wait`,
    unit: 's',
    ours,
    peer: 'bare JupyterLabs',
    peers,
    wanted: { most: 1.2 },
  });
} finally {
  moodle?.stop();
  await stack.stop();
}
report.end();
