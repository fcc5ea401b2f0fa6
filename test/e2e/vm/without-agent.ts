// Imported guests without an agent. The cases share the DRVM `lab`, in this order.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { globSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { WebSocket } from 'ws';
import { program } from '../../../libs/dvos/src/host/programs.js';
import { labTest } from '../../support/lab.js';
import { supervisorPidOf } from '../../support/linux-stack.js';
import { pressKeys, writeCounterCd, writeCounterDisk } from './counter.js';
import { create, drvs, guests, jails, local, show, stack, until, untilRunning, warningOf } from './site.js';
import { packThreeDisks } from './three-disks.js';

const SMALL = '--cpu 1 --memory 512Mi --shutdown-timeout 1s';
const press = (keys, drvm = 'lab') => pressKeys(stack, drvm, keys);
const qemuImg = async (line) =>
  execFileSync(await program('qemu-img'), line.split(' '), { cwd: local(''), encoding: 'utf8' });

async function exportedCount(name) {
  await drvs(`guest export lab --output ${local(name)}`);
  expect(await qemuImg(`info ${name}`)).not.toContain('backing');
  await qemuImg(`dd if=${name} of=sectors count=2`);
  return readFileSync(local('sectors'))[512];
}

export function withoutAgentTests() {
  test('runs a vmdk without an agent, and shows its screen', async () => {
    await qemuImg(`convert -O vmdk ${writeCounterDisk(local('counter.raw'))} counter.vmdk`);
    await drvs(`image import counter ${local('counter.vmdk')} --tenant fisica`);
    writeFileSync(local('user-data'), '#cloud-config\npassword: hidden\n');
    await create(`${SMALL} --image counter --user-data ${local('user-data')}`);
    expect(await press('++')).toEqual({ disk: 2, memory: 2 });
    expect(await show()).toMatchObject({
      state: 'running',
      firmware: 'bios',
      diskBus: 'sata',
      networkCard: 'e1000',
    });
    expect(
      JSON.stringify([await show(), await stack.list('audit'), await stack.list('operations')]),
    ).not.toContain('hidden');
    expect(await guests()).toMatchObject([{ state: 'running', hasAgent: false, detail: '' }]);
    const screen = new WebSocket(`${stack.url.replace('http', 'ws')}/api/v1/screen?drvm=lab`, {
      headers: { authorization: `Bearer ${stack.token}` },
    });
    expect(String((await once(screen, 'message'))[0])).toBe('RFB 003.008\n');
    screen.close();
  });

  test('keeps its guest through a crash of its supervisor', async () => {
    const [before, { id }, [{ node }]] = [await jails(), await show(), await guests()];
    const crashed = supervisorPidOf(stack, node, id);
    process.kill(crashed, 'SIGKILL');
    await until('it is restarted', async () => supervisorPidOf(stack, node, id) !== crashed);
    await untilRunning();
    expect(await press('+')).toEqual({ disk: 3, memory: 3 });
    expect(await jails()).toEqual(before);
  });

  test('grows and exports its disk while it runs, and starts after its own power-off', async () => {
    expect(await warningOf('drvm resize lab disk=2Gi')).toContain('extend its partition');
    expect(await guests()).toMatchObject([{ diskGiB: 2 }]);
    expect(await exportedCount('running.qcow2')).toBe(3);
    await expect(drvs('drvm start lab')).rejects.toThrow('running already');
    await press('o');
    await until('it is reported', async () =>
      (await stack.list('events')).some(({ kind }) => kind === 'guest.powered-off'),
    );
    await drvs('drvm start lab');
    expect(await press()).toEqual({ disk: 3, memory: 0 });
  });

  labTest('fails a restart whose boot fails, and boots once the cause is gone', async () => {
    const [disk] = globSync(`${stack.data}/pool/drvms/${(await show()).id}/home/*.qcow2`);
    renameSync(disk, `${disk}.away`);
    await expect(drvs('guest restart lab --force')).rejects.toThrow('its boot failed: its disk is missing');
    const response = await stack.rest('POST', 'drvms/lab/guests/guest1/control', { action: 'restart' });
    expect(response.status).toBe(409);
    renameSync(`${disk}.away`, disk);
    await drvs('guest restart lab');
    expect(await press()).toEqual({ disk: 3, memory: 0 });
  });

  test('keeps its memory and its disk unchanged while it is suspended', async () => {
    await drvs('drvm snapshot lab --name three');
    await press('+');
    await drvs('drvm suspend lab');
    await expect(drvs('drvm resize lab memory=500Mi')).rejects.toThrow('could not resume');
    await expect(drvs('drvm restore lab three --yes')).rejects.toThrow('suspended');
    expect(await warningOf('drvm resize lab disk=3Gi')).toContain('when the guests are next restarted');
    await drvs('drvm resume lab');
    expect(await press()).toEqual({ disk: 4, memory: 1 });
  });

  test('takes and restores snapshots while it is stopped', async () => {
    await drvs('drvm stop lab --force');
    await drvs('drvm snapshot lab --name four');
    await drvs('drvm restore lab three --yes');
    // Firmware that it has never booted with has no file to export.
    await drvs('guest set lab --firmware uefi');
    expect(await exportedCount('stopped.qcow2')).toBe(3);
    await drvs('guest set lab --firmware bios');
    await drvs('drvm delete-snapshot lab three --yes');
    expect(await drvs('drvm snapshots lab')).toEqual([
      { name: 'four' },
      { name: expect.stringMatching(/^before-restore-/) },
    ]);
    await drvs('drvm restore lab four --yes');
    expect(await show()).toMatchObject({ state: 'stopped' });
  });

  test('becomes an image only as it is, which leaves no copy in the pool', async () => {
    await expect(drvs('image capture prepared lab')).rejects.toThrow('would share its host keys');
    await expect(drvs('image capture prepared lab --as-is')).rejects.toThrow('cannot be left out');
    expect(await drvs('image capture prepared lab --as-is --with-homes')).toMatchObject({
      disk: { diskBus: 'sata' },
    });
    expect(globSync(`${stack.data}/pool/drvms/*/work/**/*.qcow2`)).toEqual([]);
    await expect(create(`${SMALL} --image prepared`, 'copy')).rejects.toThrow('needs 2 GiB of disk');
  });

  test('keeps three disks through growth, a snapshot, a suspension, a backup and an export', async () => {
    await drvs(`image import three ${await packThreeDisks(local('counter.raw'))} --tenant fisica`);
    await create(
      '--cpu 1 --memory 1Gi --nodes node2 --shutdown-timeout 1s --image three --disk-bus sata',
      'three',
    );
    await press('+', 'three');
    await drvs('drvm snapshot three --name one');
    expect(await warningOf('drvm resize three cpu=2 memory=1300Mi')).toContain('has no agent to check');
    await press('+', 'three');
    await drvs('drvm suspend three');
    await drvs('drvm resume three');
    expect(await press('', 'three')).toEqual({ disk: 2, memory: 2 });
    expect(await guests('three')).toMatchObject([{ cpus: 2, localMemoryMiB: 721 + 256 }]);
    await drvs('backup create three');
    await drvs('drvm restore three one --yes');
    expect(await press('', 'three')).toEqual({ disk: 1, memory: 0 });
    await drvs('backup restore three --yes');
    expect(await press('', 'three')).toEqual({ disk: 2, memory: 0 });
    await drvs(`guest export three --output ${local('three.qcow2')}`);
    expect(await qemuImg('compare three-disk2.qcow2 data.raw')).toBe('Images are identical.\n');
    expect(await qemuImg('info three-disk3.qcow2')).toContain('64 MiB');
    await drvs('drvm restore three one --yes');
    expect(await press('', 'three')).toEqual({ disk: 1, memory: 0 });
    await drvs('drvm delete three --yes');
  });

  labTest(
    'gives a copy its disk, with other hardware, and a new DRVM from a backup its settings',
    async () => {
      await create(`${SMALL} --image prepared --disk 2Gi --disk-bus virtio`, 'copy');
      expect(await press('+', 'copy')).toEqual({ disk: 5, memory: 1 });
      await Promise.all([
        drvs('backup create copy'),
        drvs(`guest export copy --output ${local('meanwhile')}`),
      ]);
      await drvs('backup restore copy --as again');
      expect(await drvs('drvm show again')).toMatchObject({ diskBus: 'virtio', networkCard: 'e1000' });
      expect(await press('', 'again')).toEqual({ disk: 5, memory: 0 });
      for (const name of ['copy', 'again']) await drvs(`drvm delete ${name} --yes`);
    },
  );

  labTest('on demand is started for its first snapshot', async () => {
    await create(`${SMALL} --image counter --on-demand`, 'unused');
    expect(await drvs('drvm snapshots unused')).toEqual([]);
    await expect(drvs(`guest export unused --output ${local('none')}`)).rejects.toThrow(
      'before its first boot',
    );
    expect(await drvs('drvm snapshot unused --name first')).toMatchObject({ name: 'first' });
    await drvs('drvm delete unused --yes');
  });

  labTest('is installed from an ISO, and moves with its CD', async () => {
    await drvs(`image import installer ${writeCounterCd(local('counter.iso'))} --tenant fisica`);
    await create(`${SMALL} --image installer`, 'installed');
    expect(await press('+', 'installed')).toEqual({ disk: 1, memory: 1 });
    await drvs('node uncordon node1');
    await drvs(`node drain ${(await guests('installed'))[0].node}`);
    expect(await press('+', 'installed')).toEqual({ disk: 2, memory: 2 });
    await drvs('guest reset installed --yes');
    expect(await press('', 'installed')).toEqual({ disk: 0, memory: 0 });
  });
}
