import { execFileSync } from 'node:child_process';
import { expect, jest, test } from '@jest/globals';
import { hostEnvironment, program } from '../../libs/dvos/src/host/programs.js';
import { create, describeOnNodes, drvs, local, SLOW_MS, sh, show, stack, warningOf } from './vm/site.js';

jest.setTimeout(SLOW_MS);

describeOnNodes('A guest of the default image', 2, () => {
  test('has the security archive, and doctor says so', async () => {
    await create('--cpu 2 --memory 1Gi --nodes 2 --shutdown-timeout 4m');
    expect(await sh('cat /etc/apt/sources.list')).toContain('bookworm-security');
    const { findings } = (await stack.rest('POST', 'diagnosis')).body;
    expect(findings.find(({ check }) => check === 'guest-image').detail).toContain(
      'has the security updates',
    );
    expect(findings.find(({ check }) => check === 'programs').detail).toMatch(/qemu-system-x86_64 \d+\.\d/);
  });

  test('resumes after a refresh of the programs', async () => {
    await sh('echo kept >/dev/shm/mark');
    await drvs('drvm suspend lab');
    expect((await drvs('node refresh node1 --no-image')).result.lines).toHaveLength(5);
    await drvs('drvm resume lab');
    expect(await sh('cat /dev/shm/mark')).toBe('kept\n');
  });

  test('gets 70 seconds to shut down by ACPI alone, with its remote memory', async () => {
    // The agent's `poweroff` finds this script first, and does nothing.
    await sh(`printf '#!/bin/sh\\ngrep -q drvs-guest /proc/self/cgroup || exec /sbin/poweroff\\n' >/tmp/poweroff
      sudo install /tmp/poweroff /usr/local/sbin/
      sudo systemd-run -q -r -p 'ExecStop=/bin/sh -c "sleep 70; echo flushed >/home/last"' true`);
    expect(await warningOf('drvm stop lab')).toBeUndefined();
    const disk = `${stack.data}/pool/drvms/${(await show()).id}/home/guest1.qcow2`;
    const read = `"$0" convert -O raw "$1" raw; debugfs -R 'cat /home/last' 'raw?offset=1048576'`;
    const options = { cwd: local(''), env: hostEnvironment(), encoding: 'utf8' };
    expect(execFileSync('sh', ['-ec', read, await program('qemu-img'), disk], options)).toBe('flushed\n');
  });
});
