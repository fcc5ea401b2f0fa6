import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { signalTask } from '../../support/linux-stack.js';
import { freePort } from '../../support/ports.js';
import { words } from '../../support/stack.js';
import { exitOf, stack, start, until } from './site.js';

const SERVER = `$| = 1; $server = IO::Socket::INET->new(LocalPort => 7000, Listen => 9); print "ready\\n";
  while ($client = $server->accept) { print $client scalar <$client>; close $client }`;

/**
 * Keeps opening short connections to `lab` over its network, as to a guest without an agent. Each sends its line late, so
 * one is nearly always open and silent. @returns a function that ends them, and returns the different responses
 */
export async function startEchoClient() {
  const pid = await start(`exec perl -MIO::Socket::INET -e '${SERVER}'`);
  const port = await freePort();
  const forward = stack.spawn(words(`port-forward lab ${port}:7000 --pid 1`));
  forward.stderr.resume();
  async function ask() {
    const socket = connect(port, '127.0.0.1');
    const response = text(socket).catch(String);
    await delay(1_000);
    socket.write('ping\n');
    return response;
  }
  await until('the guest echoes', async () => (await ask()) === 'ping\n');
  const responses = new Set();
  let isEnded = false;
  const asking = (async () => {
    while (!isEnded) responses.add(await ask());
  })();
  return async () => {
    isEnded = true;
    await asking;
    forward.kill();
    await signalTask(stack, 'lab', pid, 'KILL');
    await exitOf(pid);
    return responses;
  };
}
