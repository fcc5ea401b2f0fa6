import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { PORT_FORWARD_WINDOW_BYTES } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { WebSocket } from 'ws';
import { operate, succeed } from '../../support/drvm-files.js';
import { startTask } from '../../support/linux-stack.js';
import { freePort } from '../../support/ports.js';
import { words } from '../../support/stack.js';
import { kill, prints, SLOW_MS, spawn, stack, until } from './lab.js';

jest.setTimeout(SLOW_MS);

const MIB = 1 << 20;
/** On localhost, on all addresses, and one that closes its own direction first. */
const [PRIVATE, PUBLIC, SINK] = [80, 8080, 9000];

/** Echoes, and adds its host name after the end of the input. */
const SERVER = `
use IO::Socket::INET;
my ($address, $isSink) = @ARGV;
$| = 1; $SIG{CHLD} = 'IGNORE';
my $server = IO::Socket::INET->new(LocalAddr => $address, Listen => 128) or die $!;
open my $name, '<', '/proc/sys/kernel/hostname'; my $hostname = <$name>; close $name;
print "listening\\n";
while (1) {
  my $client = $server->accept or next;
  next if fork;
  my $bytes = 0;
  shutdown $client, 1 if $isSink;
  while (sysread $client, my $data, 65536) { $bytes += length $data; print $client $data unless $isSink }
  $isSink ? print "$bytes bytes\\n" : print $client $hostname;
  exit;
}`;

const forwarders = [];
const pids = {};

async function serve(address, node, ...more) {
  const { pid } = await startTask(stack, 'lab', ['perl', '-e', SERVER, address, ...more], { node });
  await prints(pid, 'listening');
  return pid;
}

async function forward(line, env = {}) {
  const command = spawn(words(`port-forward lab ${line}`), env);
  forwarders.push(command.child);
  await until('it listens', async () => command.stdout.endsWith('\n'));
  const ports = [...command.stdout.matchAll(/127\.0\.0\.1:(\d+)/g)].map(([, port]) => Number(port));
  return { ports, code: command.code, errors: () => command.stderr };
}

const open = (port) => connect({ host: '127.0.0.1', port, allowHalfOpen: true });

async function expectEcho(port, pid, bytes) {
  const sent = randomBytes(bytes);
  const received = await buffer(open(port).end(sent));
  expect(received.subarray(bytes).toString()).toBe(`task-${pid}\n`);
  expect(received.subarray(0, bytes).equals(sent)).toBe(true);
}

async function roundTrip(socket, text) {
  socket.write(text);
  expect(String((await once(socket, 'data'))[0])).toBe(text);
}

/** The problem with which the API ends a WebSocket on which `act` misbehaves. */
async function problemOf(query, act = () => {}) {
  const url = `${stack.url.replace('http', 'ws')}/api/v1/port-forward?${query}`;
  const socket = new WebSocket(url, { headers: { authorization: `Bearer ${stack.token}` } });
  const said = [];
  socket.on('message', (data, isBinary) => {
    if (isBinary) return;
    said.push(JSON.parse(data));
    if (said.at(-1).connected) act(socket);
  });
  await once(socket, 'close');
  return said.at(-1).problem;
}

export const portTests = () =>
  describe('and servers', () => {
    beforeAll(async () => {
      [pids[PRIVATE], pids[PUBLIC], pids[SINK]] = await Promise.all([
        serve(`127.0.0.1:${PRIVATE}`, 'node2'),
        serve(`0.0.0.0:${PUBLIC}`, 'node1'),
        serve(`127.0.0.1:${SINK}`, 'node2', 'sink'),
      ]);
    });

    afterAll(async () => {
      for (const child of forwarders) child.kill();
      await Promise.all(Object.values(pids).map(kill));
    });

    test('port-forward finds the task that listens, and carries many connections, each closed by halves', async () => {
      const { ports } = await forward(`0:${PRIVATE} 0:${PUBLIC} 0:${SINK}`);
      await expectEcho(ports[0], pids[PRIVATE], 6 * MIB);
      await Promise.all(
        Array.from({ length: 20 }, (_, index) => expectEcho(ports[1], pids[PUBLIC], index * 999)),
      );

      const socket = open(ports[2]);
      await once(socket.resume(), 'end');
      socket.end(Buffer.alloc(3 * MIB));
      await prints(pids[SINK], `${3 * MIB} bytes`);
      const audit = await stack.list('audit?limit=50');
      expect(audit).toContainEqual(
        expect.objectContaining({ action: 'port.forward', details: { port: SINK } }),
      );
    });

    test.each([6, 3 * MIB])(
      'port-forward delivers all %i bytes of a server that sends them and exits',
      async (bytes) => {
        const server = `use IO::Socket::INET; $| = 1; $s = IO::Socket::INET->new(LocalPort => 81, Listen => 1);
        print "listening\\n"; print { $s->accept } "x" x ${bytes}`;
        const { pid } = await startTask(stack, 'lab', ['perl', '-e', server], { node: 'node2' });
        await prints(pid, 'listening');
        const { ports } = await forward('0:81');
        expect((await buffer(open(ports[0]))).length).toBe(bytes);
      },
    );

    test('tasks on different nodes reach each other by name', async () => {
      const client = `use IO::Socket::INET; $s = IO::Socket::INET->new("task-${pids[PUBLIC]}:${PUBLIC}") or die $@;
      shutdown $s, 1; print <$s>`;
      const { stdout } = await stack.drvs(...words('run --node node2 lab perl -e'), client);
      expect(stdout).toBe(`task-${pids[PUBLIC]}\n`);
    });

    test('a published port reaches a task on another node, but no server on localhost', async () => {
      const [toPublic, toPrivate] = [await freePort(), await freePort()];
      const publish = `--publish node2:${toPublic}:${PUBLIC} --publish node2:${toPrivate}:${PRIVATE}`;
      await stack.json(...words(`drvm network lab ${publish}`));
      await until('the port is published', () => buffer(open(toPublic).end()));
      await expectEcho(toPublic, pids[PUBLIC], 3 * MIB);
      await expect(buffer(open(toPrivate))).rejects.toThrow('ECONNRESET');
      await stack.json(
        ...words(`drvm network lab --unpublish node2:${toPublic} --unpublish node2:${toPrivate}`),
      );
    });

    test('a forwarded connection survives a migration of its task', async () => {
      const { ports } = await forward(`0:${PRIVATE} --pid ${pids[PRIVATE]}`);
      const socket = open(ports[0]);
      await roundTrip(socket, 'a');
      await stack.json(...words(`migrate lab ${pids[PRIVATE]} --to node1`));
      await roundTrip(socket, 'b');
      socket.destroy();
    });

    test('a forwarded connection ends when its client writes to a server that has closed it', async () => {
      const { pid } = await startTask(stack, 'lab', [
        'perl',
        '-MIO::Socket::INET',
        '-e',
        '$| = 1; $s = IO::Socket::INET->new(LocalPort => 82, Listen => 1); print "listening\\n"; close $s->accept; sleep',
      ]);
      await prints(pid, 'listening');
      const socket = open((await forward('0:82')).ports[0]).on('error', () => {});
      await once(socket.resume(), 'end');
      await until('it is closed', async () => {
        socket.write('more');
        return socket.destroyed;
      });
      await kill(pid);
    });

    test('mistakes get a clear error', async () => {
      const { ports, errors } = await forward('0:81');
      await expect(buffer(open(ports[0]))).rejects.toThrow('ECONNRESET');
      await until('the reason is shown', async () => errors().includes('no task listens on port 81'));
      await succeed(stack, 'drvms', {
        name: 'wasm',
        tenant: 'fisica',
        nodes: ['node4'],
        cpu: 0.5,
        memoryMiB: 192,
      });
      const refusals = {
        [`lab ${ports[0]}:80`]: 'another program is using it',
        'lab 80:0': 'ports from 1 to 65535',
        'wasm 0:80': 'a mol DRVM does not support port forwarding',
      };
      for (const [line, message] of Object.entries(refusals)) {
        const { code, stderr } = await stack.drvs(...words(`port-forward ${line}`));
        expect(stderr).toContain(message);
        expect(code).not.toBe(0);
      }
      await operate(stack, 'DELETE', 'drvms/wasm');
      const target = `drvm=lab&port=${PRIVATE}`;
      expect((await problemOf(`${target}&pid=${pids[PUBLIC]}`)).detail).toContain(
        'does not listen on port 80',
      );
      const problems = [
        await problemOf('drvm=lab&port=65536'),
        await problemOf(target, (socket) => socket.send('{"ack":-1}')),
        // The echo is never acknowledged, so the writes come to a halt.
        await problemOf(target, async (socket) => {
          const bytes = Buffer.alloc(PORT_FORWARD_WINDOW_BYTES);
          while (socket.readyState === WebSocket.OPEN)
            await new Promise((sent) => socket.send(bytes, () => setImmediate(sent)));
        }),
      ];
      expect(problems.map(({ code }) => code)).toEqual(Array(3).fill('InvalidInput'));
    });

    test('it needs the right to run programs, and ends when the token is revoked', async () => {
      const tokenOf = async (role) =>
        (await stack.rest('POST', 'tokens', { name: role, role, tenant: 'fisica' })).body;
      const auditor = await tokenOf('auditor');
      const refused = stack.spawn(words('port-forward lab 0:80'), { DRVS_TOKEN: auditor.token });
      expect(String(await buffer(refused.stderr))).toContain('process:write');

      const admin = await tokenOf('tenant-admin');
      const { ports, code, errors } = await forward(`0:${PRIVATE}`, { DRVS_TOKEN: admin.token });
      const socket = open(ports[0]);
      await roundTrip(socket, 'a');
      const ended = expect(buffer(socket)).rejects.toThrow('ECONNRESET');
      await stack.rest('DELETE', `tokens/${admin.id}`);
      await ended;
      expect(await code).not.toBe(0);
      expect(errors()).toContain('the session has ended');
    });
  });
