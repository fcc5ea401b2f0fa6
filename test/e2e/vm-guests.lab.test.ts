import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { words } from '../support/stack.js';
import {
  create,
  describeOnNodes,
  drvs,
  exitOf,
  guests,
  SLOW_MS,
  sh,
  show,
  stack,
  start,
  startWriter,
  until,
  untilRunning,
} from './vm/site.js';
import { installTinyImage } from './vm/tiny-image.js';

jest.setTimeout(SLOW_MS);

const nodeOf = async (name) => (await guests()).find((guest) => guest.name === name).node;

describeOnNodes('Three guests', 3, () => {
  const onHome = async (program, options) =>
    execFileSync(program, [...words(options), `${stack.data}/pool/drvms/${(await show()).id}/home`]);
  beforeAll(async () => {
    await installTinyImage();
    await create('--guests 3 --cpu 3 --memory 1536Mi --nodes node1,node2,node3 --on-demand');
    await onHome('mount', '-t tmpfs -o size=100M disks');
    await drvs('drvm start lab');
  });
  afterAll(() => onHome('umount', '--lazy'));

  test('load a module, route through one another, and keep TCP connections through migrations', async () => {
    const module = (number) =>
      `sudo modprobe dummy; sudo ip link add own up type dummy; sudo ip address add 10.9.0.${number}/32 dev own`;
    const route = (to, via) => `sudo ip route add 10.9.0.${to} via 192.0.2.${via}`;
    await sh(`${module(1)}; ${route(3, 2)} src 10.9.0.1`);
    await sh(
      `${module(2)}; ${route(1, 1)}; ${route(3, 3)}; sudo sysctl -q net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth1.send_redirects=0`,
      'guest2',
    );
    await sh(`${module(3)}; ${route(1, 2)}`, 'guest3');
    expect(await sh('ping -c 1 10.9.0.3')).toContain('ttl=63');
    const echo =
      '$s = IO::Socket::INET->new(LocalPort => 7000, Listen => 5); warn "ready"; fork; $c = $s->accept; print $c $_ while <$c>';
    await start(`perl -MIO::Socket::INET -e '${echo}'`, { node: 'guest3' });
    const client = await start(`exec 3<>/dev/tcp/10.9.0.3/7000 4<>/dev/tcp/guest3/7000; echo ready
      for ((n = 1; !last; n++)); do [ ! -e end ] || last=1; for fd in 3 4; do echo $n >&$fd; read -u $fd back; [ $back = $n ]; done; sleep 0.2; done`);
    for (const name of ['guest2', 'guest3']) {
      const node = await nodeOf(name);
      await drvs(`node drain ${node}`);
      expect(await nodeOf(name)).not.toBe(node);
    }
    await sh('touch end');
    expect(await exitOf(client)).toMatchObject({ exitCode: 0 });
  });

  test('reach neither their router nor each other under a false address', async () => {
    const echoes = () => sh("nstat -asz IcmpInEchos | awk '/Echos/ { print $2 }'", 'guest2');
    const before = Number(await echoes());
    const script = `sudo ip address add 198.18.1.99/32 dev eth0
      for how in 198.18.0.1 198.19.1.0 guest2 '-I 198.18.1.99 guest2'; do ping -qc 1 -W 2 $how >/dev/null && echo yes || echo no; done`;
    expect(await sh(script)).toBe('no\nno\nyes\nno\n');
    expect(Number(await echoes())).toBe(before + 1);
  });

  test('pause while the pool is full, and lose no write', async () => {
    const filler = `${stack.data}/pool/drvms/${(await show()).id}/home/filler`;
    const data = 'yes | head -c 8M';
    const pid = await start(
      `echo ready; sleep 5; ${data} | dd of=file conv=fsync bs=1M status=none; dd if=file iflag=direct bs=1M status=none | cksum`,
    );
    expect(() => writeFileSync(filler, Buffer.alloc(100 * 2 ** 20))).toThrow('ENOSPC');
    await until('it pauses', async () => (await guests())[0].detail.includes('storage pool has room'));
    rmSync(filler);
    await exitOf(pid);
    expect(await stack.printed('lab', pid)).toBe(`ready\n${execFileSync('sh', ['-c', `${data} | cksum`])}`);
  });

  test('keep their programs through `drvs down` and `drvs up`', async () => {
    const finish = await startWriter(8);
    await stack.drvs('down', '--data', stack.data);
    await stack.drvs(
      ...words(`up --detach --no-demo --no-portal --data ${stack.data} --port ${new URL(stack.url).port}`),
    );
    await untilRunning();
    await finish();
  });
});
