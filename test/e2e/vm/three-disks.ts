import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { program } from '../../../libs/dvos/src/host/programs.js';
import { local } from './site.js';

const OVF = `<Envelope><References><File id="a" href="boot.qcow2"/><File id="b" href="data.vmdk" chunkSize="1000000"/></References>
<DiskSection><Disk fileRef="a"/><Disk fileRef="b"/><Disk capacity="64" capacityAllocationUnits="byte * 2^20"/></DiskSection></Envelope>`;
const PACK = `"$0" convert -O qcow2 "$1" boot.qcow2; head -c 4M /dev/urandom >data.raw; truncate -s 32M data.raw
"$0" convert -O vmdk -o subformat=streamOptimized data.raw data.vmdk; split -d -a 9 -b 1000000 data.vmdk data.vmdk.
tar -cf three.ova three.ovf boot.qcow2 data.vmdk.*`;

/** An OVA with this disk, one in chunks that equals `data.raw`, and a blank one of 64 MiB. @returns its path */
export async function packThreeDisks(bootDisk) {
  writeFileSync(local('three.ovf'), OVF);
  execFileSync('sh', ['-ec', PACK, await program('qemu-img'), bootDisk], { cwd: local('') });
  return local('three.ova');
}
