import { randomUUID } from 'node:crypto';
import { expect, test } from '@jest/globals';
import { BETO, GROUP, PersonalDrvm, TEAM } from '../../../../../test/support/personal-drvm.js';
import { describeAsRoot, describeWith } from '../../../../../test/support/requirements.js';

describeAsRoot('A restore', () => {
  describeWith('acl')('keeps ACLs, extended attributes and groups', () => {
    test.each([
      ['personal', BETO.uid, [GROUP, GROUP]],
      ['site', 61_001, [TEAM, 1_000]],
    ])(
      'with %s accounts',
      async (accounts, uid, [gid, otherGid]) => {
        using lab = new PersonalDrvm({ hasSiteAccounts: accounts === 'site' }).layOut();
        const crowd = Array.from({ length: 300 }, (_, index) => `u:${uid + index}:r`);
        lab.asRoot(`cd shared; umask 077; mkdir d; touch d/plain marks many; chown -R ${uid}:${gid} *; chgrp ${otherGid} many
          setfacl -m u:${uid + 1}:rw marks; setfacl -m g:${gid}:rx,d:u:${uid}:rwx d; setfacl -m ${crowd} many
          setfattr -n user.origin -v lab marks d`);
        const before = lab.describe('shared');
        const session = randomUUID();
        const call = (method, params = {}, body?) =>
          lab.call(undefined, `archive.${method}`, { session, ...params }, body);
        await call('beginExport');
        const { result, body } = await call('read', { sequence: 0 });
        lab.asRoot('rm -r shared');
        await call('beginImport', { files: 0, bytes: 0 });
        await call('write', result, body);
        await call('commitImport');
        expect(lab.describe('shared')).toBe(before);
        // Waits for the removal of the former files.
        await call('beginImport', { files: 0, bytes: 0 });
      },
      240_000,
    );
  });
});
