import { EACCES, ENOENT, EPERM, OK } from '@drvs/drvmm-core';
import { beforeEach, describe, expect, test } from '@jest/globals';
import { type Credentials, ROOT } from '../../abi/credentials.js';
import type { VfsControl } from '../../storage/vfs/control.js';
import { VfsHarness } from '../../storage/vfs/testing/vfs-harness.js';
import { Accounts, installAccounts } from './accounts.js';

let vfs: VfsControl;
let accounts: Accounts;
beforeEach(() => {
  vfs = new VfsHarness().vfs.control;
  installAccounts(vfs);
  accounts = new Accounts(vfs);
  add('/etc/passwd', 'ana:x:1000:1000::/home/ana:/bin/sh\nluis:x:1001:1001::/home/luis:/bin/sh\n');
  add('/etc/group', 'ana:x:1000:\nlab:x:50:luis,ana\nlabel:x:51:anabel\n');
});
const add = (path: string, text: string): void => {
  vfs.writeFile(path, Buffer.from(text), { offset: vfs.stat(path).size });
};
const become = async (name: string): Promise<Credentials> =>
  (await accounts.login(name, '', ROOT)) as Credentials;

describe('accounts', () => {
  test('root becomes anybody, with all groups, and others need the password of whom they become', async () => {
    const ana = await become('ana');
    expect(ana).toEqual({
      uid: 1000,
      euid: 1000,
      suid: 1000,
      gid: 1000,
      egid: 1000,
      sgid: 1000,
      groups: [50],
    });
    expect(await accounts.login('nobody', '', ROOT)).toBe(ENOENT);
    // Without a password, nobody but root comes in.
    expect(await accounts.login('luis', '', ana)).toBe(EACCES);
    expect(await accounts.setPassword('luis', '', 'secret', ROOT)).toBe(OK);
    expect(await accounts.login('luis', 'Secret', ana)).toBe(EACCES);
    expect(await accounts.login('luis', 'secret', ana)).toMatchObject({ uid: 1001, groups: [50] });
  });

  test('users change their own passwords when they know them, and root all', async () => {
    const ana = await become('ana');
    await accounts.setPassword('ana', '', 'first', ROOT);
    await accounts.setPassword('root', '', 'of root', ROOT);
    expect(await accounts.setPassword('ana', 'wrong', 'second', ana)).toBe(EACCES);
    expect(await accounts.setPassword('ana', 'first', 'second', ana)).toBe(OK);
    expect(await accounts.setPassword('root', 'of root', 'mine', ana)).toBe(EPERM);
    expect(await accounts.login('ana', 'second', ana)).toMatchObject({ uid: 1000 });
    expect(await accounts.login('root', 'of root', ana)).toMatchObject({ euid: 0 });
  });

  test('of passwords only salted hashes are kept, which only root reads', async () => {
    for (const name of ['ana', 'luis']) await accounts.setPassword(name, '', 'same', ROOT);
    const lines = Buffer.from(vfs.readWhole('/etc/shadow', 10_000)).toString().trim().split('\n');
    const hashes = lines.map(
      (line) => /^\w+:\$scrypt\$ln=14,r=8,p=5\$([\w+/]{22}\$[\w+/]{43})$/.exec(line)?.[1],
    );
    expect(new Set(hashes).size).toBe(2);
    expect(hashes).not.toContain(undefined);
    expect(vfs.stat('/etc/shadow').mode).toBe(0o600);
  });

  test('a DRVM from before there were accounts gets that of root, and a /tmp for all, once', () => {
    expect(vfs.stat('/tmp').mode).toBe(0o1777);
    vfs.chmod('/tmp', 0o755);
    installAccounts(vfs);
    expect(vfs.stat('/tmp').mode).toBe(0o755);
    expect(Buffer.from(vfs.readWhole('/etc/passwd', 10_000)).toString()).toMatch(/^root:x:0:0:.*\nana:/);
  });
});
