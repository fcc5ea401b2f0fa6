// What a Node process holds once its garbage is collected. A heap without a limit keeps several times as much.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { eventually } from '../../support/stack.js';

/** Where SIGUSR1 makes Node listen. */
const INSPECTOR = '127.0.0.1:9229';

const isInspecting = (pid) =>
  String(execFileSync('ss', ['-Hltnp', 'src', INSPECTOR])).includes(`pid=${pid},`);

/** Collects the garbage. @returns the MiB of the objects and buffers that remain */
export async function liveMiBOf(pid) {
  // Node ignores the signal while a process of another seed's run holds the port.
  await eventually(`process ${pid} listens on ${INSPECTOR}`, async () => {
    if (isInspecting(pid)) return true;
    process.kill(pid, 'SIGUSR1');
    return false;
  });
  const [{ webSocketDebuggerUrl }] = await (await fetch(`http://${INSPECTOR}/json`)).json();
  const socket = new WebSocket(webSocketDebuggerUrl);
  await once(socket, 'open');
  const send = (method, params?) => socket.send(JSON.stringify({ id: 1, method, params }));
  async function call(method) {
    send(method);
    return JSON.parse((await once(socket, 'message'))[0].data).result;
  }
  await call('HeapProfiler.collectGarbage');
  const { usedSize, backingStorageSize } = await call('Runtime.getHeapUsage');
  send('Runtime.evaluate', { expression: 'process._debugEnd()' });
  await once(socket, 'close');
  await eventually(`process ${pid} frees ${INSPECTOR}`, async () => !isInspecting(pid));
  return Math.round((usedSize + backingStorageSize) / 2 ** 20);
}
