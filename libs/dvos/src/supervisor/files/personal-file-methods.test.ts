import { expect, jest, test } from '@jest/globals';
import * as fc from 'fast-check';
import { ANA, BETO, CARLA, GROUP, PersonalDrvm, TEAM } from '../../../../../test/support/personal-drvm.js';
import { describeAsRoot, describeWith } from '../../../../../test/support/requirements.js';

jest.setTimeout(600_000);

const DENIED = { details: { reason: 'permission-denied' } };
const { constantFrom: oneOf } = fc;
const owner = fc
  .tuple(oneOf(ANA.uid, ANA.uid, BETO.uid), oneOf(GROUP, GROUP, TEAM, TEAM + 1))
  .map((ids) => ids.join(':'));
const acl = oneOf(
  '',
  '',
  `u:${ANA.uid}:rwx`,
  `u:${CARLA.uid}:rw,g::-`,
  `u:${ANA.uid}:rx`,
  `g:${TEAM}:rwx,o::-`,
);
const situation = fc.record({
  top: oneOf('shared', 'ana'),
  folder: fc.record({ owner, acl, mode: oneOf(755, 700, 775, 2775, 2777, 3775, 1777, 555, 733, 600) }),
  defaultAcl: acl,
  file: fc.record({ owner, acl, mode: oneOf(644, 600, 664, 666, 444, 622, 200, 755, 6775) }),
  present: oneOf(
    '',
    '',
    'mv other d/x',
    'mv other d/x',
    'setfattr -n user.origin -v lab other; mv other d/x',
    'ln other d/x',
    'ln -s ../other d/x',
    'ln -s ../missing d/x',
    'mkdir -m 775 d/x; chown --reference other d/x; mv other d/x/f',
  ),
  text: oneOf('new', 'new, and longer than what was there'),
  mode: oneOf(0o644, 0o600, 0o664, 0o777, 0o444),
  folderMode: oneOf(0o755, 0o700, 0o2775, 0o1777, 0o555),
});

function arrange({ top, folder, defaultAcl, file, present, text, mode, folderMode }) {
  const set = (name, { owner, mode, acl }) =>
    `chown ${owner} ${name}; chmod 00${mode} ${name}; ${acl && `setfacl -m ${acl} ${name}`}`;
  return `rm -rf source ${top}/*; mkdir source; printf '${text}' >source/f; ln -s f source/l; chown -R ${ANA.uid} source
    chmod ${mode.toString(8)} source/f; chmod ${folderMode.toString(8)} source
    install -d -o ${ANA.uid} ${top}/drvs{,/d}; cd ${top}/drvs; echo former text >other; : >spare
    ${set('other', file)}
    ${present}
    ${set('d', folder)}
    ${defaultAcl && `setfacl -d -m ${defaultAcl} d`}
    exec cp -a . ../shell`;
}

const fileEntry = (path, { mode, text }) => ({
  path,
  kind: 'file',
  mode,
  modifiedMs: 0,
  size: text.length,
  inline: true,
});
const writeTree = (lab, path, modes, entries, text) =>
  lab.call(ANA, 'file.writeTree', { path, modes, entries }, text);

/** A command for the folder $d, and the calls that must have its result. */
const WAYS = {
  'cat source/f >$d/x': (lab, d, { text }) => lab.upload(ANA, { path: `${d}/x` }, text),
  'cp -T source/f $d/x': (lab, d, { text, mode }) =>
    lab.upload(ANA, { path: `${d}/x`, mode, modes: 'copy' }, text),
  'cp -rT source/f $d/x': (lab, d, given) => writeTree(lab, d, 'copy', [fileEntry('x', given)], given.text),
  'cp -rT source/l $d/x': (lab, d) =>
    writeTree(lab, d, 'copy', [{ path: 'x', kind: 'symlink', target: 'f', mode: 0o777, modifiedMs: 0 }], ''),
  'cp -rT source $d/x'(lab, d, given) {
    const folder = { path: 'x', kind: 'directory', mode: given.folderMode, modifiedMs: 0 };
    const link = { ...folder, path: 'x/l', kind: 'symlink', target: 'f' };
    const entries = [folder, fileEntry('x/f', given), link, { ...folder, isCreated: given.present === '' }];
    return writeTree(lab, d, 'copy', entries, given.text);
  },
  'mkdir -p $d/x; cat source/f >$d/x/f'(lab, d, given) {
    const entries = [{ path: 'x', kind: 'directory', mode: 0o755, modifiedMs: 0 }, fileEntry('x/f', given)];
    return writeTree(lab, d, 'default', entries, given.text);
  },
  'mkdir $d/x': (lab, d) => lab.call(ANA, 'file.makeDirectory', { path: `${d}/x` }),
  'mkdir -p $d/x/y/z': (lab, d) => lab.call(ANA, 'file.makeDirectory', { path: `${d}/x/y/z`, parents: true }),
  'mv -fT $d/x $d/../spare': (lab, d) =>
    lab.call(ANA, 'file.rename', { from: `${d}/x`, to: `${d}/../spare` }),
  'rm -r $d/x': (lab, d) => lab.call(ANA, 'file.remove', { path: `${d}/x`, recursive: true }),
};

describeAsRoot('Writing as a person', () => {
  describeWith('acl')('through the file API', () => {
    test.each(Object.keys(WAYS))('has the result of `%s` in their shell', async (command) => {
      using lab = new PersonalDrvm({ hasSiteAccounts: true }).layOut();
      // Otherwise the shell's copy of the situation would inherit that bit.
      lab.asRoot('chmod g-s shared');
      const outcomes = new Set();
      const isSame = async (given) => {
        // A redirection creates the target of a dangling link, which cp and DRVS refuse. fs.protected_regular applies only to it.
        fc.pre(
          !command.startsWith('cat') ||
            !(given.present.includes('missing') || [1777, 3775].includes(given.folder.mode)),
        );
        // rm empties a directory that it cannot remove, and DRVS refuses at once.
        fc.pre(!(command.startsWith('rm') && given.present.startsWith('mkdir')));
        lab.asRoot(arrange(given));
        const { status, output } = lab.sh(ANA, `d=${given.top}/shell/d; ${command}`);
        const [{ reason }] = await Promise.allSettled([
          WAYS[command](lab, `/home/${given.top}/drvs/d`, given),
        ]);
        const messages = [output, reason?.message];
        expect({ messages, succeeds: !reason, tree: lab.describe(`${given.top}/drvs`) }).toEqual({
          messages,
          succeeds: status === 0,
          tree: lab.describe(`${given.top}/shell`),
        });
        expect(reason?.code).not.toBe('Internal');
        outcomes.add(status === 0);
      };
      await fc.assert(fc.property(situation, isSame), {
        seed: Object.keys(WAYS).indexOf(command),
        numRuns: Number(process.env.DRVS_RUNS ?? 20),
        endOnFailure: true,
        includeErrorInReport: true,
      });
      expect([outcomes.size, lab.asRoot('ls -A .drvs/run')]).toEqual([2, '']);
    });

    test('replaces their own file atomically with its ACL, and shows nobody a part of it', async () => {
      using lab = new PersonalDrvm().layOut();
      lab.sh(ANA, `umask 077; echo old >shared/marks; setfacl -m u:${BETO.uid}:rw shared/marks`);
      const inode = lab.asRoot('stat -c %i shared/marks');
      await lab.upload(ANA, { path: '/home/shared/marks' }, 'new', () =>
        expect(lab.asRoot('ls -A shared; cat shared/marks; stat -c %a .drvs/run/.??*')).toBe(
          'marks\nold\n1600\n',
        ),
      );
      expect(lab.sh(BETO, 'cat shared/marks').output).toBe('new');
      expect(lab.sh(CARLA, 'cat shared/marks').output).toContain('Permission denied');
      expect(lab.asRoot('stat -c %i shared/marks')).not.toBe(inode);
    });

    test('writes every piece that arrives at the same time, but not a colleague’s for the same draft', async () => {
      using lab = new PersonalDrvm().layOut();
      const draftOf = { path: '/home/shared/notes', mode: 0o644, modes: 'default' };
      const path = '/home/shared/.draft';
      const write = (ids, offset, text) => lab.call(ids, 'file.write', { path, draftOf, offset }, text);
      await write(ANA, 0, 'a');
      await Promise.all([
        ...[...'bcdefgh'].map((letter, at) => write(ANA, at + 1, letter)),
        expect(write(BETO, 1, 'X')).rejects.toMatchObject(DENIED),
      ]);
      await lab.call(ANA, 'file.rename', { from: path, to: draftOf.path, draftOf });
      expect(lab.asRoot('cat shared/notes')).toBe('abcdefgh');
    });

    test('refuses a read-only file at the first piece, and one that has become so at the end', async () => {
      using lab = new PersonalDrvm().layOut();
      lab.sh(BETO, 'echo his >shared/his');
      lab.sh(ANA, 'echo hers >shared/hers');
      const between = jest.fn(() => lab.asRoot('chmod 444 shared/hers'));
      for (const name of ['his', 'hers'])
        await expect(lab.upload(ANA, { path: `/home/shared/${name}` }, 'new', between)).rejects.toMatchObject(
          DENIED,
        );
      expect(between).toHaveBeenCalledTimes(1);
      expect(lab.asRoot('cat shared/*; ls -A .drvs/run')).toBe('hers\nhis\n');
    });

    test('sets an exact mode only on their own files', async () => {
      using lab = new PersonalDrvm().layOut();
      lab.sh(BETO, 'umask 002; echo his >shared/his');
      lab.sh(ANA, 'cd shared; touch linked own; ln linked twin');
      const put = (name) =>
        lab.upload(ANA, { path: `/home/shared/${name}`, mode: 0o570, modes: 'exact' }, 'new');
      for (const name of ['linked', 'new', 'own']) await put(name);
      await expect(put('his')).rejects.toMatchObject(DENIED);
      expect(lab.asRoot('cd shared; stat --printf "%n %a %s, " *')).toBe(
        'his 664 4, linked 570 3, new 570 3, own 570 3, twin 570 3, ',
      );
    });

    test('opens their folder to a colleague, but no file of others and none that a link leads to', async () => {
      using lab = new PersonalDrvm().layOut();
      lab.sh(
        ANA,
        `umask 077; touch ana/key ana/twin; mkdir -p shared/d/sub; cd shared/d
        touch sub/data raw run; chmod 400 raw; chmod 700 run; ln -s ../../ana/key link; ln ../../ana/twin twin`,
      );
      lab.asRoot(`install -m 644 -o ${BETO.uid} /dev/null shared/d/his`);
      const params = { path: '/home/shared/d', mode: 0o775, recursive: true };
      await expect(lab.call(BETO, 'file.setMode', params)).rejects.toMatchObject(DENIED);
      expect((await lab.call(ANA, 'file.setMode', params)).result).toEqual({ skipped: 2 });
      expect(lab.asRoot('cd shared/d; stat -L --printf "%n %a, " . * sub/*')).toBe(
        '. 2775, his 644, link 600, raw 444, run 775, sub 2775, twin 600, sub/data 664, ',
      );
      for (const name of ['new', 'sub/data'])
        await lab.upload(BETO, { path: `/home/shared/d/${name}` }, 'his');
      const { result } = await lab.call(BETO, 'file.stat', { path: '/home/shared/d/sub/data' });
      expect(result).toMatchObject({ size: 3, hostIds: { uid: ANA.uid, gid: GROUP } });
    });

    test('names the folder below a tree that they cannot read', async () => {
      using lab = new PersonalDrvm().layOut();
      lab.sh(BETO, 'mkdir -p shared/d/private; chmod 700 shared/d/private');
      await expect(lab.call(ANA, 'file.readTree', { path: '/home/shared', after: null })).rejects.toThrow(
        '/home/shared/d/private/ could not be read',
      );
    });

    test('does not remove the contents of their write-protected folder', async () => {
      using lab = new PersonalDrvm().layOut();
      lab.sh(ANA, 'mkdir ana/raw; touch ana/raw/f; chmod 555 ana/raw');
      const removal = lab.call(ANA, 'file.remove', { path: '/home/ana/raw', recursive: true });
      await expect(removal).rejects.toThrow('Permission denied');
    });

    test('can repeat a batch with a read-only file', async () => {
      using lab = new PersonalDrvm().layOut();
      const put = (text) =>
        writeTree(lab, '/home/ana', 'copy', [fileEntry('f', { mode: 0o444, text })], text);
      await put('one');
      await put('one');
      await expect(put('two')).rejects.toMatchObject({ details: { denied: ['f'] } });
    });

    test.each([
      ['the draft', 'echo former >f', 1_500_000],
      ['the growth of a colleague’s file', 'echo former >f', 700_000],
      ['the holes of a colleague’s file', 'echo former >f; truncate -s 800K f', 700_000],
    ])('keeps the former content when the disk has no room for %s', async (_what, script, bytes) => {
      using lab = new PersonalDrvm({ tmpfs: 'size=1m' }).layOut();
      lab.sh(BETO, `cd shared; umask 002; ${script}`);
      const before = lab.describe('.');
      await expect(lab.upload(ANA, { path: '/home/shared/f' }, 'x'.repeat(bytes))).rejects.toThrow('is full');
      expect(lab.describe('.')).toBe(before);
    });

    test('does not mix two uploads to a colleague’s file', async () => {
      using lab = new PersonalDrvm().layOut();
      lab.sh(BETO, 'umask 002; touch shared/f');
      const put = (ids, text) => lab.upload(ids, { path: '/home/shared/f' }, text);
      await Promise.all([put(ANA, 'a'.repeat(3_000_000)), put(CARLA, 'c'.repeat(2_000_000))]);
      expect(lab.asRoot('tr -s ac <shared/f; wc -c <shared/f')).toMatch(/^(a3|c2)000000\n$/);
    });
  });
});
