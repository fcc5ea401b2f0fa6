import { expect, test } from '@jest/globals';
import { parseMounts } from '../../../host/mount-table.js';
import { ContainerView } from './container-mounts.js';

const nfs = (path, folder, server = 'files') =>
  `415 407 0:41 / ${path} rw,relatime - nfs4 ${server}:/export/${folder} rw,vers=4.2`;
const TASK = [nfs('/srv/software', 'software'), nfs('/home', 'pool/home')];

test.each([
  [nfs('/home', 'pool/home'), '/home/ana/x', '/home/ana/x'],
  [nfs('/opt', 'software'), '/opt/x', '/srv/software/x'],
  [nfs('/data', 'pool/home/ana/my\\040data'), '/data/x', '/home/ana/my data/x'],
  [nfs('/data', 'pool/home/ana', '[fd00::1]'), '/data/x', '/home/ana/x'],
  [nfs('/data', 'pool/homework'), '/data/x', undefined],
])('with the bind %s, a container has %s at %s of its task', (bind, path, expected) => {
  const view = new ContainerView(parseMounts(bind), parseMounts(TASK.join('\n')));
  expect(view.locate(path)?.path).toBe(expected);
});
