import { symlinkSync, writeFileSync } from 'node:fs';
import { HomeConversion } from '@drvs/contracts';
import { expect, jest, test } from '@jest/globals';
import {
  ANA,
  BETO,
  GROUP,
  NUMBER,
  PersonalDrvm,
  ROOT,
  SERVER_MAIN,
} from '../../../../../test/support/personal-drvm.js';
import { describeAsRoot, describeWith } from '../../../../../test/support/requirements.js';
import { PersonalHomes } from '../../linux/host/personal-homes.js';
import { HomeServer } from '../host/home-server.js';

jest.setTimeout(240_000);

function drvmWith(script, options?) {
  const lab = new PersonalDrvm(options);
  expect(lab.sh({ uid: GROUP, gid: GROUP, groups: [] }, script)).toEqual({ status: 0, output: '' });
  return lab;
}
const convert = ({ folder }) => HomeServer.convert(SERVER_MAIN, folder, { number: NUMBER, mayRefuse: true });
/** What the agent does at a person's first use. */
const admitAna = ({ folder }, heir?) =>
  new PersonalHomes({
    node: { programPath: () => SERVER_MAIN, pool: { ensureUsable() {} } },
    spec: { linux: { number: NUMBER, accounts: 'personal', heir } },
    sources: { poolFolder: folder },
    folder: {},
  }).prepare([{ name: 'ana', uid: 2_000, personId: 'a' }], 'ana');
const read = async (lab, path) =>
  Buffer.from((await lab.call(ANA, 'file.read', { path: `/home/${path}` })).body).toString();
const undone = (message) => ({
  message: expect.stringContaining(message),
  details: { reason: HomeConversion.undone },
});

describeAsRoot('The conversion to personal accounts', () => {
  describeWith('acl')('of /home', () => {
    test('keeps every path of an odd tree, and opens its files to the group', async () => {
      const long = 'n'.repeat(255);
      using lab = drvmWith(`umask 077; mkdir -p raw closed/in data shared/data project .drvs/run/x .hidden
        for f in raw/f closed/in/f data/f shared/data/f shared/note .hidden/f ${long} shared/${long} -rf $'a\\nb' data.1; do printf %s "$f" >"./$f"; done
        printf latin >$'\\xe9'; mkfifo pipe; ln -s nowhere dangling; ln -s raw .drvs-shared; ln -s shared/note top
        ln -s ../data/f project/data; ln -s ../shared/note project/note; ln -s ../raw/f project/raw; ln -s ../.hidden/f shared/up
        setfacl -m u:12345:r,d:u:12345:r . data; chmod 555 raw .drvs/run; chmod 0 closed/in/f closed/in closed; chmod 500 .`);
      lab.asRoot('mkdir foreign; printf foreign/f >foreign/f; chmod -R a+rX foreign; setfacl -Rb foreign');
      await convert(lab);
      await admitAna(lab);
      const paths = `raw/f closed/in/f data/f shared/data/f shared/note ${long} shared/${long} -rf a\nb data.1 foreign/f`;
      for (const path of paths.split(' ')) expect(await read(lab, path)).toBe(path);
      const others = ['\uefe9', 'top', 'project/data', 'project/note', 'project/raw', 'shared/up'];
      expect((await Promise.all(others.map((path) => read(lab, path)))).join(' ')).toBe(
        'latin shared/note data/f shared/note raw/f .hidden/f',
      );
      expect(
        lab.sh(ANA, 'touch data/new ana/new .drvs/run/new; readlink data project/raw; stat -Lc %a raw')
          .output,
      ).toBe('shared/data.2\n../raw/f\n555\n');
    });

    test.each([
      ['at once', (lab, heir) => HomeServer.convert(SERVER_MAIN, lab.folder, { number: NUMBER, heir })],
      ['at the next use', () => {}],
    ])('gives the files of an owner to their private home, %s', async (_when, begin) => {
      using lab = drvmWith(`mkdir ana data shared .ssh
        for f in diary ana/f data/f shared/f .ssh/key; do printf $f >$f; done; ln -s ../diary data/up; chmod 600 .ssh/key`);
      const heir = { id: 'a', name: 'ana' };
      await begin(lab, heir);
      await admitAna(lab, heir);
      expect(lab.sh(ANA, 'cat ana/{diary,f,shared/f,.ssh/key} data/{f,up}; echo >>ana/.ssh/key')).toEqual({
        status: 0,
        output: 'diaryana/fshared/f.ssh/keydata/fdiary',
      });
      expect(lab.sh(BETO, 'ls; ls -A shared; cat data/f').output).toBe(
        'ana\ndata\nshared\ncat: data/f: Permission denied\n',
      );
      expect(lab.asRoot(`find ana ! -uid ${ANA.uid}; stat -c %a ana ana/.ssh/key`)).toBe('700\n600\n');
    });

    test('is undone when a name cannot move, and succeeds afterwards', async () => {
      using lab = drvmWith('mkdir a mounted; umask 077; touch .dot a/f z');
      lab.asRoot('mount -t tmpfs tmpfs mounted');
      try {
        const before = lab.describe('.');
        await expect(convert(lab)).rejects.toMatchObject(undone('/home/mounted could not be converted'));
        expect(lab.describe('.')).toBe(before);
      } finally {
        lab.asRoot('umount mounted');
      }
      await convert(lab);
      expect(lab.asRoot('ls shared')).toBe('a\nmounted\nz\n');
    });

    test('is undone when the pool fills', async () => {
      using lab = drvmWith('touch {1..20}', { tmpfs: 'nr_inodes=35' });
      const before = lab.describe('.');
      await expect(convert(lab)).rejects.toMatchObject(undone('is full'));
      expect(lab.describe('.')).toBe(before);
    });

    test('is refused in a pool without locks', async () => {
      using lab = drvmWith('touch a');
      const [before, main] = [lab.describe('.'), `${lab.folder}/main.mjs`];
      symlinkSync('/bin/false', `${lab.folder}/flock`);
      writeFileSync(main, `process.env.PATH = '${lab.folder}:/usr/bin'; await import('${SERVER_MAIN}');`);
      await expect(
        HomeServer.convert(main, lab.folder, { number: NUMBER, mayRefuse: true }),
      ).rejects.toMatchObject(undone('refuses file locks'));
      expect(lab.describe('.')).toBe(before);
    });

    test('refuses a file named shared, which a repair renames', async () => {
      using lab = drvmWith('printf kept >shared');
      await expect(convert(lab)).rejects.toMatchObject(undone('/home/shared exists and is not a directory'));
      await admitAna(lab);
      expect(await read(lab, 'shared.1')).toBe('kept');
    });

    const TREE =
      'mkdir raw shared; echo a >a; echo b >raw/b; echo c >shared/a; ln -s ../a raw/l; chmod 555 raw';
    const JOURNAL = `echo '{"hadShared":true,"moves":[["a","a.1"],["raw","raw"]]}' >../conversion.json`;
    test.each([
      ['0.4.0 left at a write-protected folder', 'mkdir .drvs-shared; mv a shared .drvs-shared'],
      [
        '0.4.0 left among its links',
        `mkdir .drvs-shared; mv * .drvs-shared; chown ${ROOT} .; ln -s shared/a a`,
      ],
      ['a crash left before the first move', JOURNAL],
      ['a crash left between a move and its link', `${JOURNAL}; mv a shared/a.1`],
      [
        'a crash left just before the end',
        `${JOURNAL}; rm -r *; cp -a $whole/home/{a,raw,shared} .; chown ${ROOT} .`,
      ],
    ])('completes at the next use what %s', async (_what, damage) => {
      using whole = drvmWith(TREE);
      using lab = drvmWith(TREE);
      await Promise.all([convert(whole), admitAna(whole)]);
      lab.asRoot(`whole=${whole.folder}; ${damage}`);
      await admitAna(lab);
      expect(lab.describe('..')).toBe(whole.describe('..'));
      expect([await read(lab, 'raw/l'), await read(lab, 'shared/a')]).toEqual(['a\n', 'c\n']);
    });
  });
});
