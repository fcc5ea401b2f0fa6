import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { strFromU8, unzipSync } from 'fflate';
import { program } from '../../libs/dvos/src/host/programs.js';
import { buildDebianImage } from '../../libs/dvos/src/vm/host/pool-images.js';
import { words } from '../support/stack.js';
import {
  create,
  describeOnNodes,
  drvs,
  exitOf,
  guests,
  local,
  rows,
  SLOW_MS,
  sh,
  stack,
  start,
  until,
} from './vm/site.js';

jest.setTimeout(SLOW_MS);

const onLaptop = async (script) =>
  (await promisify(execFile)('bash', ['-ec', script], { cwd: local('') })).stdout;

async function typeOnSerial(drvm, keys, expected) {
  const viewer = stack.spawn(words(`console ${drvm} --attach 101`));
  let shown = '';
  viewer.stdout.on('data', (text) => {
    shown += text;
  });
  viewer.stdin.write(keys);
  await until('it shows', async () => shown.includes(expected) || viewer.exitCode !== null).finally(() =>
    viewer.kill(),
  );
  expect(shown).toContain(expected);
}

describeOnNodes('A vm DRVM', 2, () => {
  beforeAll(() => create('--cpu 1 --memory 900Mi --nodes node1'));

  test('copies trees both ways', async () => {
    await onLaptop(
      `mkdir -p tree/{a,é}; cd tree; touch a/{1..600}; head -c 5000000 /dev/urandom >é/large; chmod 444 é/large; ln -s a link; touch -d @5 a/1`,
    );
    await drvs(`cp -r ${local('tree')} lab:/home/tree`);
    await drvs(`cp -r lab:/home/tree ${local('back')}`);
    expect(
      await onLaptop('diff -r --no-dereference tree back; stat -c %Y back/a/1; stat -c %a back/é/large'),
    ).toBe('5\n444\n');
  });

  test('signals a command under sudo', async () => {
    const pid = await start('exec sudo sh -c "echo ready; exec sleep 9000"');
    expect(await rows()).toContainEqual(expect.objectContaining({ pid, node: 'node1/guest1' }));
    await drvs(`kill lab ${pid}`);
    expect(await exitOf(pid)).toMatchObject({ exitCode: 143 });
  });

  test('serves SSH, SFTP and its serial console', async () => {
    await onLaptop(`ssh-keygen -q -t ed25519 -N '' -f key`);
    await drvs(`ssh-key add ${local('key.pub')}`);
    const { port } = (await stack.rest('GET', 'ssh')).body;
    const options = `-F /dev/null -i key -oPort=${port} -oUserKnownHostsFile=known -oStrictHostKeyChecking=accept-new`;
    expect(
      await onLaptop(
        `echo sent >note; scp ${options} note lab@127.0.0.1:; ssh -n ${options} lab@127.0.0.1 sudo cat note`,
      ),
    ).toBe('sent\n');
    await typeOnSerial('lab', 'echo $((6 * 7))-serial\n', '42-serial');
  });

  test('opens JupyterLab, and moves with it', async () => {
    await drvs('app open lab jupyterlab');
    await drvs('node drain node1');
    expect(await sh('curl -s 127.0.0.1:61888/api')).toContain('version');
    await drvs('app stop lab jupyterlab');
  });

  test('goes back to a snapshot, with a larger disk', async () => {
    await sh('echo before >file');
    await drvs('drvm snapshot lab --name 1');
    await sh('echo after >file');
    await drvs('drvm resize lab disk=2Gi');
    await drvs('drvm restore lab 1 --yes');
    expect(await sh('cat file; df -BG --output=size / | tail -n 1 | tr -dc 0-9')).toBe('before\n2');
    await drvs('drvm delete-snapshot lab 1 --yes');
    expect(await drvs('drvm snapshots lab')).toEqual([{ name: expect.stringMatching(/^before-restore-/) }]);
    await expect(drvs('drvm resize lab disk=1Gi')).rejects.toThrow('only grow');
  });

  test('is backed up while it runs, reset to its image, and restored', async () => {
    await sh('echo unsynced >file');
    await drvs('backup create lab');
    await sh('sudo rm /bin/ls');
    await drvs('guest reset lab --yes');
    expect(await sh('ls')).toBe('');
    await drvs('backup restore lab --yes');
    expect(await sh('cat file')).toBe('unsynced\n');
  });

  test('ends its tasks at a reboot, and stays off after a power-off', async () => {
    await exitOf(await start('echo ready; sleep 1; sudo reboot -f'));
    await start('echo ready; sleep 1; sudo poweroff');
    await until('it is off', async () => (await guests())[0].state === 'off');
    await expect(drvs('run lab true')).rejects.toThrow('guest1 is not running');
  });

  test('serves a course on demand', async () => {
    await onLaptop(`mkdir tp1; echo todo >tp1/work; printf 'username\\nana\\n' >roster.csv`);
    await drvs('template create aula --tenant fisica --dvos vm --cpu 1 --memory 512Mi --disk 1Gi');
    await drvs(`course create so --template aula --roster ${local('roster.csv')} --no-invitations`);
    await drvs(`course hand-out so ${local('tp1')}`);
    await sh('echo solved >>tp1/work', 'guest1', 'so-ana');
    await drvs('drvm stop so-ana');
    await drvs(`course collect so -o ${local('so.zip')}`);
    expect(
      Object.values(unzipSync(readFileSync(local('so.zip')))).map((bytes) => strFromU8(bytes)),
    ).toContain('todo\nsolved\n');
  });

  test('boots an imported image with cloud-init', async () => {
    // Without these files, the default image is an ordinary cloud image.
    const own = ['systemd/system/drvs-setup.service', 'systemd/system-generators/cloud-init-generator'];
    await onLaptop(`${await program('qemu-img')} convert ${await buildDebianImage(['cloud-guest-utils'])} cloud
      printf 'rm /etc/%s\\n' ${own.join(' ')} | /sbin/debugfs -w -f - 'cloud?offset=1048576'`);
    await drvs(`image import cloud ${local('cloud')} --tenant fisica`);
    await create('--cpu 1 --memory 700Mi --disk 3Gi --image cloud', 'cloud');
    await until('it runs', async () => (await guests('cloud'))[0].hasAgent);
    expect(
      await sh('sudo hostname; df -BG --output=size / | tail -n 1 | tr -dc 0-9', 'guest1', 'cloud'),
    ).toBe('guest1\n3');
    await drvs('drvm delete cloud --yes');
  });

  test('has a console when its image does not boot', async () => {
    const disk = Buffer.alloc(2 ** 20);
    // INT 18h: the boot has failed.
    disk.writeUInt16BE(0xcd18);
    disk.writeUInt16BE(0x55aa, 510);
    writeFileSync(local('raw'), disk);
    await drvs(`image import broken ${local('raw')} --tenant fisica`);
    await expect(
      drvs('drvm create other --tenant fisica --cpu 1 --memory 512Mi --image broken'),
    ).rejects.toThrow('is for vm DRVMs');
    await create('--cpu 1 --memory 512Mi --image broken', 'broken');
    await expect(drvs('run broken true')).rejects.toThrow('guest1 has no agent');
    await typeOnSerial('broken', '', 'No bootable device');
    await drvs('drvm delete broken --yes');
  });
});
