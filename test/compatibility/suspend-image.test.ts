/**
 * A DRVM that was suspended with image format 1 resumes. `RECORD_IMAGE=1` records the fixture; do that only for a new format,
 * under a new name. If this fails because LOADER_VERSION was raised, the kernel must go on accepting the earlier loader's images.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { afterAll, expect, test } from '@jest/globals';
import { Drvm } from '../conformance/drvm.js';

const FIXTURE = join(import.meta.dirname, 'suspend-image-1.json.zst');
const ID = '5d1c0a52-7e0b-4c56-9d2e-3f6a8b1c4e70';
const LINES = 200_000;
/** A pipeline over three nodes that is held half way, a deleted file, a file in memory, a key and a connection. */
const SCRIPT = `exec 2>&1
  echo deleted > /gone; exec 5< /gone; rm /gone; echo memory > /run/file; ds put key value
  hold() { until [ -e /go ]; do sleep 0.05; done; }
  on node3 nc -l 7000 < /dev/null > /heard &
  (sleep 3; (echo early; hold; echo late) | on node2 nc localhost 7000) &
  (yes | head -n ${LINES}0; touch /half; hold; seq ${LINES}) | on node2 cat - | on node3 wc -l
  wait; cat - /run/file /heard <&5; ds get key`;

let drvm: Drvm;
afterAll(() => drvm?.stop());

async function record(): Promise<void> {
  const recorded = await Drvm.start({ id: ID });
  const sizeOf = (path: string) =>
    recorded.call('file.stat', { path }).then(
      ({ size }) => size,
      () => -1,
    );
  await recorded.startScript(SCRIPT);
  await recorded.until(async () => (await sizeOf('/half')) === 0 && (await sizeOf('/heard')) > 0);
  await recorded.call('system.suspend', { timeoutMs: 60_000 });
  await recorded.powerOff();
  const folder = join(recorded.folder, '0');
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.parentPath.includes('modules'))
    .map(({ parentPath, name }) => join(parentPath, name))
    .map((path) => [relative(folder, path), readFileSync(path, 'latin1')]);
  const params = { [constants.ZSTD_c_compressionLevel]: 19, [constants.ZSTD_c_windowLog]: 25 };
  writeFileSync(FIXTURE, zstdCompressSync(JSON.stringify(Object.fromEntries(files)), { params }));
  await recorded.stop();
}

test('an image of format 1 resumes, and its programs finish', async () => {
  if (process.env.RECORD_IMAGE) await record();
  drvm = await Drvm.start({ id: ID });
  await drvm.powerOff();
  rmSync(drvm.folder, { recursive: true });
  const files: Record<string, string> = JSON.parse(zstdDecompressSync(readFileSync(FIXTURE)).toString());
  for (const [name, content] of Object.entries(files)) {
    const path = join(drvm.folder, '0', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content, 'latin1');
  }
  await drvm.powerOn();
  await drvm.untilReady();
  await drvm.call('file.write', { path: '/go' });
  expect(await drvm.outputOf(1)).toMatchObject({
    stdout: `${11 * LINES}\ndeleted\nmemory\nearly\nlate\nvalue\n`,
    exit: { exitCode: 0 },
  });
}, 120_000);
