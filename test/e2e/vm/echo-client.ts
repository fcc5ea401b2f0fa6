import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { signalTask } from '../../support/linux-stack.js';
import { freePort } from '../../support/ports.js';
import { words } from '../../support/stack.js';
import { exitOf, stack, start, until } from './site.js';

const SERVER = `$| = 1; $server = IO::Socket::INET->new(LocalPort => 7000, ReuseAddr => 1, Listen => 99); print "ready\\n";
  $all = IO::Select->new($server);
  while (1) { for $ready ($all->can_read) {
    if ($ready == $server) { $all->add(scalar $server->accept) }
    else { print $ready scalar <$ready>; $all->remove($ready); close $ready } } }`;
const OPEN_EVERY_MS = 400;
const SILENT_MS = 2_000;

/**
 * Keeps opening short connections to `lab` over its network, as to a guest without an agent. Each sends its line late, so
 * some begin, and others are silent, at every step of a move.
 * @returns a function that ends them, and returns the different responses and errors
 */
export async function startEchoClient() {
  const pid = await start(`exec perl -MIO::Socket::INET -MIO::Select -e '${SERVER}'`);
  const port = await freePort();
  const forward = stack.spawn(words(`port-forward lab ${port}:7000 --pid 1`));
  forward.stderr.resume();
  async function ask() {
    const socket = connect(port, '127.0.0.1');
    const response = text(socket).catch(String);
    await delay(SILENT_MS);
    socket.write('ping\n');
    return response;
  }
  await until('the guest echoes', async () => (await ask()) === 'ping\n');
  const responses = [];
  forward.stderr.on('data', (error) => responses.push(String(error)));
  const timer = setInterval(() => responses.push(ask()), OPEN_EVERY_MS).unref();
  return async () => {
    clearInterval(timer);
    await Promise.all(responses);
    forward.kill();
    await signalTask(stack, 'lab', pid, 'KILL');
    await exitOf(pid);
    return new Set(await Promise.all(responses));
  };
}
