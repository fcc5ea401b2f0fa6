import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { CheckpointImages } from './checkpoint-images.js';
import { emptyTable, entriesOf, messageOf, tableOfEntries, textIn } from './criu-tables.js';
import { nameNfsFolders } from './nfs-mounts.js';

const nfs = (path, folder, device = 41) => ({ 3: device, 6: '/', 7: path, 8: `files:${folder}`, 14: 'nfs4' });
const TASK = [
  { ...nfs('/opt/env', '/pool/env'), 18: '/opt/env' },
  { ...nfs('/home', '/pool/home'), 18: '/home' },
  { 3: 9, 6: '/', 7: '/tmp', 8: 'odd:/name' },
];

/** @returns the root and source of each mount, after two passes */
function rootsWith(...ofContainer) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'drvs-mounts-'));
  const images = new CheckpointImages(folder.path);
  images.write('mountpoints-9.img', tableOfEntries(emptyTable(1), TASK.map(messageOf)));
  images.write('mountpoints-12.img', tableOfEntries(emptyTable(1), ofContainer.map(messageOf)));
  nameNfsFolders(images);
  nameNfsFolders(images);
  return images
    .filesOfNamespaces('mountpoints')
    .flatMap((name) => entriesOf(images.read(name)))
    .map((mount) => `${textIn(mount, 6)} ${textIn(mount, 8)}`);
}

test('the NFS mounts of a checkpoint get their real roots, and one source', () => {
  expect(rootsWith(nfs('/home', '/pool/home'), nfs('/data', '/pool/home/ana/my data'))).toEqual([
    '/pool/env nfs',
    '/pool/home nfs',
    '/ odd:/name',
    '/pool/home nfs',
    '/pool/home/ana/my data nfs',
  ]);
});

test.each([
  ['beside the folders of the task', nfs('/data', '/pool/homework')],
  ['of another file system', nfs('/data', '/pool/home/ana', 42)],
])('a task stays if it has an NFS mount %s', (_name, mount) => {
  expect(() => rootsWith(mount)).toThrow('its NFS mount at /data cannot be made again on another node');
});
