import { expect, test } from '@jest/globals';
import { parseMounts } from '../../../host/mount-table.js';
import { ContainerView } from './container-mounts.js';

const nfs = (device, path, folder) =>
  `415 407 ${device} / ${path} rw,relatime - nfs4 files:/export/${folder} rw,vers=4.2`;
const HOME = nfs('0:41', '/home', 'pool/home');
const LOCAL = '20 1 8:1 /pool/home /home rw - ext4 /dev/sda1 rw';

test.each([
  ['/home alone', [HOME], [], undefined],
  ['a folder of another NFS file system', [HOME, nfs('0:42', '/srv/software', 'software')], [], undefined],
  ['a folder of the same one', [HOME, nfs('0:41', '/srv/software', 'software')], [], '/home'],
  ['a bind from /home on NFS', [HOME], [nfs('0:41', '/data', 'pool/home/ana/data')], '/data'],
  ['a bind from a local /home', [LOCAL], ['21 1 8:1 /pool/home/ana /data rw - ext4 /dev/sda1 rw'], undefined],
])('the ambiguous mount of a container with %s', (_name, ofTask, binds, path) => {
  const [own, task] = [[...ofTask, ...binds], ofTask].map((lines) => parseMounts(lines.join('\n')));
  expect(new ContainerView(own, task).ambiguousMount?.path).toBe(path);
});
