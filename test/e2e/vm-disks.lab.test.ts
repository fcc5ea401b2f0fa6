// A guest with three disks that grows while it runs. The cases share the DRVM `lab`, in this order.
import { createHash } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { expect, jest, test } from '@jest/globals';
import { putFile } from '../support/drvm-files.js';
import {
  create,
  describeOnNodes,
  drvs,
  exitOf,
  guests,
  local,
  SLOW_MS,
  sh,
  show,
  stack,
  start,
  startWriter,
  warningOf,
} from './vm/site.js';
import { packThreeDisks } from './vm/three-disks.js';
import { installTinyImage } from './vm/tiny-image.js';

jest.setTimeout(SLOW_MS);

const FIRST_FREE_BYTE = 4 * 2 ** 20;
/** Writes block n to each disk in turn, and waits until it is stored. The file system comes last, so freezing it stops no other write. */
const WRITER = `use Fcntl; $| = 1;
  for ("/dev/vdb", "/dev/vdc", "/home/blocks") { sysopen my $file, $_, O_WRONLY | O_CREAT | O_SYNC or die; sysseek $file, ${FIRST_FREE_BYTE}, 0; push @files, $file }
  until (-e "/home/end") { $n++; syswrite $_, sprintf("%511d\\n", $n) or die for @files; print "$n\\n"; select undef, undef, undef, 0.01 }`;

/** For each disk, the number of blocks, which must all be right. */
async function blockCounts(drvm = 'lab') {
  const count = `open F, shift; seek F, ${FIRST_FREE_BYTE}, 0; while (read F, $_, 512) { next if /^\\0+$/; $_ eq sprintf("%511d\\n", ++$n) or die } print $n + 0, " "`;
  const script = `for file in /dev/vdb /dev/vdc /home/blocks; do sudo perl -e '${count}' $file; done`;
  return (await sh(script, 'guest1', drvm)).trim().split(' ').map(Number);
}

async function expectImportedData(drvm = 'lab') {
  const digest = createHash('md5')
    .update(readFileSync(local('data.raw')).subarray(0, FIRST_FREE_BYTE))
    .digest('hex');
  expect(await sh('sudo head -c 4M /dev/vdb | md5sum', 'guest1', drvm)).toContain(digest);
}

function expectOneInstant([first, second, third]) {
  expect(third).toBeGreaterThan(0);
  expect([
    [0, 0],
    [1, 0],
    [0, 1],
  ]).toContainEqual([first - second, second - third]);
}

const sizeInGuest = async () =>
  (await sh("nproc; awk '/MemTotal/ { print int($2 / 1024) }' /proc/meminfo")).trim().split('\n').map(Number);

describeOnNodes('A guest with three disks', 2, () => {
  let writer: number;
  let written: number;

  test('is imported, and grows without a restart', async () => {
    await installTinyImage();
    const ova = await packThreeDisks(`${stack.data}/pool/images/default.qcow2`);
    expect(await drvs(`image import three ${ova} --tenant fisica`)).toMatchObject({ disk: { disks: 3 } });
    await create('--cpu 1 --memory 1Gi --disk 2Gi --nodes node1 --image three');
    await expectImportedData();
    writer = await start(`exec sudo perl -e '${WRITER}'`);
    // A new QEMU has room in its code cache for another CPU.
    await drvs('drvm suspend lab');
    await drvs('drvm resume lab');
    const [, before] = await sizeInGuest();
    expect(await warningOf('drvm resize lab cpu=2 memory=1300Mi')).toBeUndefined();
    expect(await sizeInGuest()).toEqual([2, before + 256]);
    expect(await warningOf('drvm resize lab memory=1600Mi')).toBeUndefined();
    expect(await sizeInGuest()).toEqual([2, before + 512]);
  });

  test('is drained, snapshotted, suspended and backed up under writes to all', async () => {
    const finish = await startWriter(128, 1);
    await drvs('node drain node1');
    expect(await guests()).toMatchObject([{ node: 'node2', cpus: 2, localMemoryMiB: 721 + 512 }]);
    await drvs('drvm snapshot lab --name busy');
    await drvs('drvm suspend lab');
    await drvs('drvm resume lab');
    await drvs('backup create lab');
    await finish();
    await putFile(stack, 'lab', '/home/end', '');
    expect(await exitOf(writer)).toMatchObject({ exitCode: 0 });
    written = Number((await stack.printed('lab', writer)).trim().split('\n').at(-1));
    expect(await blockCounts()).toEqual([written, written, written]);
  });

  test('warns if its kernel ignores new memory, and runs on', async () => {
    await sh('echo disable | sudo tee /sys/firmware/acpi/interrupts/gpe03');
    expect(await warningOf('drvm resize lab memory=1800Mi')).toContain(
      'ignores new CPUs or memory; restart it',
    );
    await expectImportedData();
  });

  test('becomes an image with all its disks', async () => {
    expect(await drvs('image capture prepared lab')).toMatchObject({ disk: { disks: 3 } });
    await create('--cpu 1 --memory 512Mi --disk 2Gi --image prepared', 'copy');
    expect(await blockCounts('copy')).toEqual([written, written, written]);
    await drvs('drvm delete copy --yes');
  });

  test('has all disks at one instant in its snapshot and in its backup', async () => {
    await drvs('drvm restore lab busy --yes');
    const ofSnapshot = await blockCounts();
    expectOneInstant(ofSnapshot);
    await drvs('backup restore lab --as again');
    const ofBackup = await blockCounts('again');
    expectOneInstant(ofBackup);
    expect(ofBackup[0]).toBeGreaterThan(ofSnapshot[0]);
    await expectImportedData('again');
    await drvs('drvm delete again --yes');
  });

  test('does not boot without one of its disks', async () => {
    rmSync(`${stack.data}/pool/drvms/${(await show()).id}/home/guest1.disk3.qcow2`);
    await expect(drvs('guest restart lab --force')).rejects.toThrow('its disk is missing');
  });
});
