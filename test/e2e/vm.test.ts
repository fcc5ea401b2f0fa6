import { readFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { beforeAll, describe, expect, jest, test } from '@jest/globals';
import { putFile } from '../support/drvm-files.js';
import { labTest } from '../support/lab.js';
import { startTask } from '../support/linux-stack.js';
import { words } from '../support/stack.js';
import { stackSql } from '../support/stack-sql.js';
import { startEchoClient } from './vm/echo-client.js';
import {
  create,
  describeOnNodes,
  drvs,
  exitOf,
  guests,
  jails,
  qemuPid,
  SLOW_MS,
  sh,
  stack,
  start,
  startWriter,
  until,
  warningOf,
} from './vm/site.js';
import { installTinyImage } from './vm/tiny-image.js';
import { withoutAgentTests } from './vm/without-agent.js';

jest.setTimeout(SLOW_MS);

/** For a second after a move, the API still sends its requests to the former primary. */
const RECORD_PRIMARY_LATE = `
  CREATE FUNCTION be_slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(1); RETURN NEW; END';
  CREATE TRIGGER slow BEFORE UPDATE ON drvm FOR EACH ROW WHEN (NEW.home_epoch > OLD.home_epoch) EXECUTE FUNCTION be_slow()`;

describeOnNodes('A vm DRVM', 2, () => {
  beforeAll(installTinyImage);

  test('boots a tiny guest with sudo, whose program and short connections run on through a drain', async () => {
    await create('--cpu 1 --memory 512Mi --nodes node1');
    expect(await sh('id -un; sudo id -u; hostname')).toBe('user\n0\nguest1\n');
    const finish = await startWriter(8);
    await stackSql(stack, RECORD_PRIMARY_LATE);
    const stopClient = await startEchoClient();
    await drvs('node drain node1');
    expect(await stopClient()).toEqual(new Set(['ping\n']));
    expect(await guests()).toMatchObject([{ node: 'node2', localMemoryMiB: 213, remoteMemoryMiB: 0 }]);
    await finish();
    expect(Object.keys(await jails())).toHaveLength(1);
    const proc = `/proc/${await qemuPid()}`;
    expect(readFileSync(`${proc}/status`, 'utf8')).toMatch(/Uid:\t\d{9}.*CapEff:\t0+\n.*Seccomp:\t2/s);
    expect(readFileSync(`${proc}/net/dev`, 'utf8')).not.toContain('task');
  });

  test('takes input from a file, a stream and a console', async () => {
    await putFile(stack, 'lab', '/home/a/input', 'ping');
    const { pid } = await startTask(stack, 'lab', ['cat'], { stdinPath: '/home/a/input' });
    await exitOf(pid);
    expect(await stack.printed('lab', pid)).toBe('ping');
    for (const line of ['run -i lab cat', 'console lab cat']) {
      const client = stack.spawn(words(line));
      client.stdin.end('pong\n');
      expect(await text(client.stdout)).toBe('pong\n');
    }
  });

  test('shuts down by ACPI without its agent, and warns of a snapshot that is not frozen', async () => {
    await sh('echo "sleep 4; echo flushed >/home/last" >/home/at-shutdown');
    await start('echo; sleep 1; sudo pkill -STOP -o drvs-guest');
    await delay(2_000);
    expect(await drvs('guest restart lab')).not.toHaveProperty('warning');
    expect(await warningOf('drvm snapshot lab --name booting')).toContain('guest1 could not be frozen');
    expect(await sh('cat /home/last; echo sleep 9999 >/home/at-shutdown')).toBe('flushed\n');
    expect(await drvs('drvm snapshot lab --name frozen')).toEqual({ name: 'frozen' });
  });

  test('warns of each power cut: after its timeout, and by force during a restart or a stop', async () => {
    await drvs('guest set lab --shutdown-timeout 1s');
    expect(await warningOf('guest restart lab')).toContain('did not shut down within 1 s');
    await drvs('guest set lab --shutdown-timeout 15m');
    for (const command of ['guest restart lab', 'drvm stop lab']) {
      const patient = warningOf(command);
      await until('it shuts down', async () => (await guests())[0].state === 'stopping');
      expect(await warningOf(`${command} --force`)).toContain('guest1 was cut on request');
      expect(await patient).toContain('guest1 was cut on request');
    }
    const kinds = (await stack.list('events'))
      .map(({ kind }) => kind)
      .filter((kind) => kind.startsWith('guest.'));
    expect(kinds.sort()).toEqual(['guest.not-frozen', ...Array(3).fill('guest.power-cut')]);
    await drvs('drvm delete lab --yes');
  });

  labTest('becomes an image without its homes and its swap, whose copy boots and takes a login', async () => {
    await create('--cpu 1 --memory 512Mi --shutdown-timeout 1s', 'original');
    const prepare = `echo private >key; sudo sh -ec 'echo shared >/opt/lesson; umask 77; yes memory | head -c 8M >/swap
      mkswap -q /swap; swapon /swap; echo /swap none swap sw >>/etc/fstab'`;
    await sh(prepare, 'guest1', 'original');
    expect(await warningOf('image capture course original')).toBeUndefined();
    await create('--cpu 1 --memory 512Mi --shutdown-timeout 1s --image course', 'copy');
    await until('its agent responds', async () => (await guests('copy'))[0].hasAgent);
    const check =
      'id -un; find /home -name key; cat /opt/lesson; sudo grep -c memory /swap || :; sudo swapon -a';
    expect(await sh(`${check}; grep -o ^/swap /proc/swaps`, 'guest1', 'copy')).toBe(
      'user\nshared\n0\n/swap\n',
    );
    const login = stack.spawn(words('console copy'));
    login.stdin.end('echo "$(id -un) $PWD" | tee mine; exit\n');
    expect(await text(login.stdout)).toContain('user /home');
    for (const name of ['original', 'copy']) await drvs(`drvm delete ${name} --yes`);
  });

  test.each([
    [{ memoryMiB: 400 }, 'needs 192'],
    [{ guests: 2 }, 'needs 192'],
    [{ shutdownSeconds: 901 }, '900'],
    [{ dvos: 'mol', shutdownSeconds: 60 }, 'does not support guests'],
    [{ dvos: 'mol', firmware: 'uefi' }, 'does not support guests'],
    [{ firmware: 'uefi' }, 'only with BIOS'],
    [{ userData: 'packages: [git]' }, 'must begin with #cloud-config'],
    [{ replicas: 3 }, 'at most 2'],
    [{ dvos: 'mol', guests: 2 }, 'does not support guests'],
  ])('is refused with %j', async (more, cause) => {
    const { body } = await stack.rest('POST', 'drvms', {
      name: 'bad',
      tenant: 'fisica',
      dvos: 'vm',
      cpu: 1,
      memoryMiB: 512,
      ...more,
    });
    expect(JSON.stringify(body)).toContain(cause);
  });

  describe('with an imported guest', withoutAgentTests);
});
