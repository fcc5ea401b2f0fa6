// The default image as a server, and as the original of copies. The cases share it, in this order.
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { fromCondaForge } from '@drvs/drvmm-core/host';
import { beforeAll, expect, jest, test } from '@jest/globals';
import {
  create,
  describeOnNodes,
  drvs,
  guests,
  local,
  SLOW_MS,
  sh,
  stack,
  until,
  untilRunning,
  warningOf,
} from './vm/site.js';

jest.setTimeout(SLOW_MS);

const USER_DATA = `\uFEFF#cloud-config
bootcmd: [touch /run/booted]
write_files: [{path: /etc/greeting, content: "año $HOME 'x'"}]
runcmd: [touch /run/finished]
`.replaceAll('\n', '\r\n');
/** The image has no OpenSSH, so a script stands in for its key generator. */
const PREPARE = `printf '#!/bin/sh\\ncat /proc/sys/kernel/random/uuid >/etc/ssh/ssh_host_ed25519_key\\n' >/usr/bin/ssh-keygen
chmod +x /usr/bin/ssh-keygen; mkdir -p /etc/ssh; ssh-keygen -A`;
const IDENTITY = 'sudo cat /etc/machine-id /etc/ssh/ssh_host_ed25519_key';

describeOnNodes('The default image', 1, () => {
  beforeAll(async () => {
    writeFileSync(local('user-data'), USER_DATA);
    await create(`--cpu 1 --memory 700Mi --user-data ${local('user-data')}`);
    await untilRunning();
  });

  test("applies a user's cloud-init data from Windows", async () => {
    const script = 'until [ -e /run/finished ]; do sleep 5; done; ls /run/booted; cat /etc/greeting';
    expect(await sh(script)).toBe("/run/booted\naño $HOME 'x'");
    expect((await guests())[0]).not.toHaveProperty('warning');
  });

  test('schedules a shutdown, and has the time without an outbound grant', async () => {
    const script =
      'sudo shutdown +60; cat /run/systemd/shutdown/scheduled; sudo shutdown -c; timedatectl show';
    expect(await sh(script)).toMatch(/MODE=poweroff.*NTPSynchronized=yes/s);
  });

  test('is managed by Ansible', async () => {
    const ansible = await fromCondaForge(
      '/var/cache/drvs-tests/ansible',
      'ansible-core',
      'Ansible',
      () => {},
    );
    const env = { PATH: process.env.PATH, HOME: local(''), LANG: 'C.UTF-8' };
    const onLaptop = (script) =>
      promisify(execFile)('bash', ['-ec', `${script} </dev/null &>log || cat log`], { cwd: local(''), env });
    await onLaptop(`ssh-keygen -q -t ed25519 -N '' -f key`);
    await drvs(`ssh-key add ${local('key.pub')}`);
    const { port } = (await stack.rest('GET', 'ssh')).body;
    const ssh = `-F /dev/null -oUserKnownHostsFile=${local('known')} -oStrictHostKeyChecking=accept-new`;
    const { stdout } = await onLaptop(
      `${ansible}/bin/ansible all -i 127.0.0.1:${port}, -u lab --key-file key -T 120 --ssh-common-args '${ssh}' --become -m file -a 'path=/etc/managed state=touch'`,
    );
    expect(stdout).toBe('');
    expect(await sh('stat -c %U /etc/managed')).toBe('root\n');
  });

  test('grows its file system while it runs', async () => {
    expect(await warningOf('drvm resize lab disk=2Gi')).toBeUndefined();
    expect(await sh('df -BG --output=size / | tail -n 1 | tr -dc 0-9')).toBe('2');
  });

  test('becomes a template, whose copies have its files but for the homes, and their own host keys and machine id', async () => {
    const original = await sh(
      `sudo sh -e <<'END'\n${PREPARE}\nEND\necho unsynced | sudo tee /opt/lesson >private; ${IDENTITY}`,
    );
    expect(await warningOf('image capture course lab')).toBeUndefined();
    await drvs('drvm stop lab --force');
    await drvs(
      'template create aula --tenant fisica --dvos vm --image course --cpu 1 --memory 512Mi --disk 2Gi',
    );
    await drvs('drvm create copy --template aula --tenant fisica');
    await until('its agent responds', async () => (await guests('copy'))[0].hasAgent);
    const copy = await sh(`${IDENTITY} /opt/lesson; test ! -e private`, 'guest1', 'copy');
    expect(copy).toMatch(/^\w{32}\n[\w-]{36}\nunsynced\n$/);
    for (const line of original.trim().split('\n')) expect(copy).not.toContain(line);
  });
});
