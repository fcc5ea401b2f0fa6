import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { DrvsError } from '@drvs/contracts';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import * as fc from 'fast-check';
import { describeAsRoot, describeWith } from '../../../../../../test/support/requirements.js';
import { program } from '../../programs.js';
import { convertDisk } from './convert-disk.js';
import { diskFormatOf, firmwareOf, HEAD_BYTES, isMachineArchive, isTruncated, isWindows } from './formats.js';
import { readOvf } from './ovf.js';
import { Sandbox } from './sandbox.js';

jest.setTimeout(180_000);
const MIB = 2 ** 20;
const cwd = fs.mkdtempSync(join(tmpdir(), 'drvs-disks-'));
afterAll(() => fs.rmSync(cwd, { recursive: true }));
const { signal } = new AbortController();

const ovfOf = (hrefs, more = '') =>
  `<Envelope>${hrefs.map((href, id) => `<File ovf:id="${id}" ovf:href="${href}"/><ovf:Disk ovf:fileRef="${id}"/>`).join('')}${more}</Envelope>`;
const ova = (hrefs, more = '') => `echo '${ovfOf(hrefs, more)}' >a.ovf; to vmdk; mv upload a.vmdk;`;
const SPLIT = 'split -d -a 9 -b 1M a.vmdk a.vmdk.; sha256sum --tag a.vmdk.* >a.mf;';

/** 3 MiB that do not compress, with a GPT whose only partition is for EFI. */
function gptDisk() {
  const disk = createHash('shake128', { outputLength: 3 * MIB })
    .digest()
    .fill(0, 0, HEAD_BYTES);
  disk[450] = 0xee;
  disk.write('\x55\xaaEFI PART', 510, 'latin1');
  disk[512 + 72] = 2;
  disk[512 + 80] = 128;
  disk.write('28732ac11ff8d211ba4b00a0c93ec93b', 1_024, 'hex');
  disk.writeUInt32LE(3 * 2_048 - 1, 1_024 + 40);
  return disk;
}

let PATH = '';
const sh = (script) =>
  execFileSync('sh', ['-ec', `to() { qemu-img convert -f raw -O "$@" disk upload; }; ${script}`], {
    cwd,
    env: { PATH },
    stdio: 'pipe',
  });

function convert(script, fileName?) {
  sh(`rm -rf upload job a.*; mkdir job; ${script}`);
  return convertDisk(join(cwd, 'upload'), { folder: join(cwd, 'job'), maxBytes: 16 * MIB, signal }, fileName);
}

describeWith('qemu')('An uploaded disk', () => {
  describeAsRoot('in the sandbox', () => {
    beforeAll(async () => {
      const tools = await Promise.all(['qemu-img', 'xz', 'zstd', 'bzip2'].map(program));
      PATH = [...tools.map(dirname), process.env.PATH].join(':');
      fs.writeFileSync(join(cwd, 'disk'), gptDisk());
    });

    const FORMS = [
      ['to raw', 'virtio'],
      ['to qcow2', 'virtio'],
      ['to qcow2 -c; qemu-img snapshot -c old upload', 'virtio'],
      ['to vmdk', 'sata'],
      ['to vmdk -o subformat=streamOptimized', 'sata'],
      ['to vhdx -o block_size=1M', 'sata'],
      ['to vpc', 'sata'],
      ['to vdi', 'sata'],
      [`${ova(['a.vmdk'])} ${SPLIT} tar -cf upload a.ovf a.mf $(ls -r a.vmdk.*)`, 'sata'],
      ['xz -0 <disk >upload', 'virtio'],
      ['bzip2 -1 <disk >upload', 'virtio'],
      ['to vdi; mv upload a.vdi; zstd -q <a.vdi >upload', 'sata'],
      ['cp disk disk.raw; tar -czSf upload disk.raw', 'virtio'],
      [
        `${ova(['a.vmdk'])} sha1sum --tag a.vmdk >a.mf; tar --format=pax -cf upload ./a.ovf ./a.mf ./a.vmdk`,
        'sata',
      ],
      [`${ova(['a.vmdk.gz'])} gzip -1 a.vmdk; tar -cf upload a.ovf a.vmdk.gz`, 'sata'],
    ];

    test.each(FORMS)('keeps every byte, and is refused when it is cut short: %s', async (script, diskBus) => {
      const { facts, archive } = await convert(`${script}; cp upload whole`);
      expect(facts.disk).toMatchObject({ firmware: 'uefi', diskBus, cdrom: false });
      sh(`qemu-img compare -f raw -F qcow2 disk ${archive}`);
      const whole = fs.readFileSync(archive);
      // A cut that only takes padding away does no harm.
      for (const size of ['-20000', '-1M', '1M']) {
        const cut = await convert(`cp whole upload; truncate -s ${size} upload`).catch((error) => error);
        if (cut.facts) expect(fs.readFileSync(cut.archive).equals(whole)).toBe(true);
        else expect(cut.message).toContain('the disk image cannot be imported');
      }
    });

    test.each([
      ['qemu-img create -f qcow2 -u -F raw -b other upload 1M', 'backing file'],
      ['qemu-img create -f qcow2 -o data_file=other upload 1M', 'data file'],
      ['qemu-img create -f qcow2 upload 257G', 'exceeds 256 GiB'],
      ['to vmdk -o subformat=monolithicFlat', 'outside itself'],
      ['to vmdk; mv upload a.vmdk; qemu-img create -f vmdk -F vmdk -b $PWD/a.vmdk upload', 'outside itself'],
      ['to vmdk; dd if=/dev/zero of=upload bs=1 seek=12 count=8 conv=notrunc', 'outside itself'],
      ['to vmdk -o subformat=twoGbMaxExtentSparse; mv upload-s001 upload', 'only a part'],
      [`${ova(['../disk'])} tar -cf upload a.ovf a.vmdk`, 'outside itself'],
      [`${ova(['b.vmdk'])} tar -cf upload a.ovf a.vmdk`, 'outside itself'],
      [`${ova(['a.vmdk'])} ln -sf $PWD/disk a.vmdk; tar -cf upload a.ovf a.vmdk`, 'no known format'],
      [`${ova(['a.vmdk', 'b.vmdk'])} tar -cf upload a.ovf a.vmdk`, 'outside itself'],
      [
        `${ova(['a.vmdk'], '<VirtualSystem/><VirtualSystem/>')} tar -cf upload a.ovf a.vmdk`,
        'has 2 machines',
      ],
      [
        `${ova(['a.vmdk'], '<Disk diskId="b"/>')} tar -cf upload a.ovf a.vmdk`,
        'blank disk b has no capacity',
      ],
      [
        `${ova(['a.vmdk'])} ${SPLIT} rm a.vmdk.*1; tar -cf upload a.ovf a.vmdk.*`,
        'lacks the chunk a.vmdk.000000001',
      ],
      [
        `${ova(['a.vmdk'])} ${SPLIT} rm a.vmdk.*3; tar -cf upload a.ovf a.mf a.vmdk.*`,
        'lacks the chunk a.vmdk.000000003',
      ],
      [`${ova(['a.vmdk'])} echo 'SHA256(a.vmdk)= 00' >a.mf; tar -cf upload a.ovf a.mf a.vmdk`, 'damaged'],
      [`printf 'VMA\\0' | zstd >upload`, 'backup of Proxmox'],
      ['(cat disk; yes | head -c 20M) | zstd >upload', 'more than 16 MiB'],
    ])('is refused: %s', async (script, cause) => {
      await expect(convert(script)).rejects.toThrow(cause);
    });

    test('keeps every disk of an OVA, with the one that boots first', async () => {
      const blank = '<Disk capacity="3" capacityAllocationUnits="byte * 2^30"/>';
      const data = 'tail -c 1500K disk >a.raw;';
      const { facts, archive } = await convert(
        `${ova(['a.raw', 'a.vmdk'], blank)} ${data} tar -cf upload a.ovf a.raw a.vmdk`,
      );
      const sizes = [3 * MIB, 1_500 * 1_024, 3 * 2 ** 30];
      expect(facts.disk).toMatchObject({
        firmware: 'uefi',
        disks: 3,
        virtualBytes: sizes[0] + sizes[1] + sizes[2],
      });
      sh(`echo DRVS-DISKS ${sizes.join(' ')} >a.all; truncate -s 1M a.all; cat disk a.raw >>a.all`);
      sh(`qemu-img compare -f raw -F qcow2 a.all ${archive}`);
    });

    test.each([
      ['to vpc -o subformat=fixed', 'disk.vhd'],
      ['to raw', 'web-flat.vmdk'],
    ])('gets SATA if it is raw, and of another hypervisor: %s', async (script, name) => {
      expect((await convert(script, name)).facts.disk.diskBus).toBe('sata');
    });

    test('takes its firmware from its OVF', async () => {
      const { facts } = await convert(
        `${ova(['a.vmdk'], '<vmw:Config vmw:key="firmware" vmw:value="bios"/>')} tar -cf upload a.vmdk a.ovf`,
      );
      expect(facts.disk.firmware).toBe('bios');
    });

    test('is left to the other converter if it is a root file system', async () => {
      expect(await convert('mkdir -p usr; cp disk usr/a.qcow2; tar -czf upload usr')).toBeNull();
    });

    test("is read by tools that see neither the node's files nor its network", async () => {
      await convert('to raw');
      const seen = await new Sandbox(join(cwd, 'job'), signal).run(
        `ls -d ${cwd} /etc /run 2>&- || :; id -u; grep -o '\\w*:' /proc/net/dev`,
      );
      expect(String(seen)).toMatch(/^\d{6,}\nlo:\n$/);
    });
  });
});

function onlyRefuses(read) {
  try {
    read();
  } catch (error) {
    expect(error).toBeInstanceOf(DrvsError);
  }
}

test('the readers of headers fail only with a refusal', async () => {
  const original = gptDisk().subarray(0, HEAD_BYTES);
  const magic = fc.constantFrom(['', 0], ['QFI\xfb', 0], ['KDMV', 0], ['conectix', 0], ['ustar', 257]);
  const edits = fc.array(fc.tuple(fc.nat(1_200), fc.uint8Array()), { maxLength: 60, size: 'max' });
  const property = fc.property(magic, edits, ([text, at], changes) => {
    const head = Buffer.from(original);
    for (const [offset, bytes] of changes) head.set(bytes, offset);
    head.write(text, at, 'latin1');
    onlyRefuses(() => [
      isMachineArchive(head),
      firmwareOf(head),
      isWindows(head),
      isTruncated(diskFormatOf(head) ?? 'vmdk', head, MIB),
    ]);
  });
  await fc.assert(property, { seed: 46, numRuns: 500 });
});

test('Windows is known by its reserved partition, its active NTFS partition or the publisher of its CD', () => {
  const gpt = Buffer.from(gptDisk().subarray(0, HEAD_BYTES));
  const [mbr, cd] = [Buffer.alloc(HEAD_BYTES), Buffer.alloc(HEAD_BYTES)];
  mbr.writeUInt16BE(0x55aa, 510);
  mbr[450] = 0x07;
  cd.write('\x01CD001', 32_768);
  expect([gpt, mbr, cd].map(isWindows)).toEqual([false, false, false]);
  gpt.write('16e3c9e35c0bb84d817df92df00215ae', 1_024, 'hex');
  mbr[446] = 0x80;
  cd.write('MICROSOFT CORPORATION', 32_768 + 318);
  expect([gpt, mbr, cd].map(isWindows)).toEqual([true, true, true]);
  mbr.write('GRUB', 380);
  expect(isWindows(mbr)).toBe(false);
});

test('an EFI partition of an MBR means UEFI, unless the disk has boot code', () => {
  const head = Buffer.alloc(HEAD_BYTES);
  head[450] = 0xef;
  head.writeUInt16BE(0x55aa, 510);
  expect(firmwareOf(head)).toBe('uefi');
  expect(firmwareOf(head.fill(0xeb, 0, 1))).toBe('bios');
});

test('the reader of OVF fails only with a refusal', async () => {
  const xml = ovfOf(
    ['a.vmdk'],
    '<Firmware type="EFI"/><rasd:ResourceSubType>virtio-net</rasd:ResourceSubType><Disk capacity="2" capacityAllocationUnits="byte * 2^20"/>',
  );
  expect(readOvf(xml)).toEqual({
    disks: [{ href: 'a.vmdk' }, { blankBytes: 2 * MIB }],
    hardware: { firmware: 'uefi', networkCard: 'virtio' },
  });
  const property = fc.property(fc.nat(xml.length), fc.nat(9), fc.string(), (at, cut, text) =>
    onlyRefuses(() => readOvf(xml.slice(0, at) + text + xml.slice(at + cut))),
  );
  await fc.assert(property, { seed: 46, numRuns: 500 });
});
