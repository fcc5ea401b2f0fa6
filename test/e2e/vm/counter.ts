// The guest of counter.s, which has no agent.
import { execFileSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { stripVTControlCharacters } from 'node:util';
import { eventually, words } from '../../support/stack.js';

const CD_SECTOR = 2_048;

/** Writes it as a raw disk of 1 MiB. @returns the path */
export function writeCounterDisk(path) {
  const script = 'as --32 -o "$1" "$0"; objcopy -O binary -j .text "$1"; truncate -s 1M "$1"';
  execFileSync('sh', ['-ec', script, new URL('counter.s', import.meta.url).pathname, path]);
  return path;
}

/** Writes it as a CD that boots by El Torito. @returns the path */
export function writeCounterCd(path) {
  const cd = Buffer.alloc(64 * CD_SECTOR);
  const [volume, boot, catalog, program] = [16, 17, 19, 20].map((sector) => cd.subarray(sector * CD_SECTOR));
  volume.write('\x01CD001\x01');
  volume.writeUInt32LE(64, 80);
  boot.write('\0CD001\x01EL TORITO SPECIFICATION');
  boot.writeUInt32LE(19, 71);
  catalog.write(`01${'00'.repeat(27)}aa5555aa880000000000010014`, 'hex');
  readFileSync(writeCounterDisk(path)).copy(program, 0, 0, 512);
  writeFileSync(path, cd);
  return path;
}

/** Waits for the guest, and types on its serial line. @returns its counts, unless the keys stop it */
export async function pressKeys({ spawn }, drvm, keys = '') {
  const viewer = spawn(words(`console ${drvm} --attach 101`));
  let shown = '';
  for (const stream of [viewer.stdout, viewer.stderr]) stream.on('data', (text) => (shown += text));
  viewer.stdin.on('error', () => {});
  const text = () => stripVTControlCharacters(shown).replace(/\s/g, '');
  // The BIOS drops keys that come faster than it polls.
  async function type(line, echoMs) {
    for (let count = 1; count <= line.length; count++) {
      viewer.stdin.write(line[count - 1]);
      await eventually('the guest echoes', async () => text().endsWith(line.slice(0, count)), echoMs, 50);
    }
    return true;
  }
  try {
    let attempts = 0;
    // The firmware swallows what is typed during the boot.
    await eventually(
      'the guest responds',
      () => type(`x${randomInt(100, 999)}`, 1_000 * ++attempts),
      300_000,
    );
    await type(keys, 300_000);
    if (/[bo]/.test(keys)) return undefined;
    viewer.stdin.write('=');
    const [, disk, memory] = await eventually(
      'the guest counts',
      async () => /=(\d)(\d)$/.exec(text()),
      300_000,
    );
    return { disk: Number(disk), memory: Number(memory) };
  } catch (error) {
    throw new Error(`${error.message}: ${shown}`);
  } finally {
    viewer.kill();
  }
}
