import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, jest, test } from '@jest/globals';
import { succeed } from '../../support/drvm-files.js';
import { addPerson, folder, rest, run, SLOW_MS, stack, tokens } from '../interactive/site.js';
import { cli, drvs, sh } from './lab.js';

jest.setTimeout(SLOW_MS);

async function save(user, path, text) {
  const { version } = await rest('GET', `drvms/lab/files/text?path=${path}`, undefined, user);
  return stack.rest('PUT', 'drvms/lab/files/text', { path, text, version }, tokens[user]);
}

export function fileTests() {
  test('a save keeps the owner and the ACL, and respects a read-only file', async () => {
    await sh('beto', 'echo his >/home/shared/fixed');
    const before = await sh(
      'ana',
      'umask 077; touch own; cd ../shared; touch marks; setfacl -m u:beto:rw marks; getfacl marks',
    );
    for (const user of ['ana', 'beto'])
      expect((await save(user, '/home/shared/marks', user)).status).toBe(200);
    expect((await save('carla', '/home/ana/own', 'managed')).status).toBe(200);
    expect((await save('ana', '/home/shared/fixed', 'hers')).body).toMatchObject({
      code: 'NotAllowed',
      detail:
        '/home/shared/fixed could not be written: the mode of the file or its folder does not permit that',
    });
    expect(await sh('ana', 'stat -c %U:%a own; cd ../shared; getfacl marks; cat fixed marks')).toBe(
      `ana:600\n${before}his\nbeto`,
    );
  });

  test('`drvs cp -r` has the result of `cp -r`, and continues after what is denied', async () => {
    const source = `umask 022; mkdir -p tree/{closed,raw,sub}; cd tree; seq 300000 | tee large raw/large fixed-large >closed/large
      echo new | tee fixed open raw/small >sub/run; chmod 777 sub/run; chmod -R a-w raw; cd ..`;
    await run(source);
    await sh(
      'beto',
      `for side in drvs shell; do mkdir -m 775 ../shared/$side; (cd ../shared/$side; mkdir closed; touch fixed fixed-large
        setfacl -d -m u:carla:rwx,o::- .; touch open large) done`,
    );
    const { code, stderr } = await cli('ana', 'cp', '-r', `${folder}/tree/.`, 'lab:/home/shared/drvs');
    expect([
      code,
      stderr.match(/(?<=drvs\/)\S+(?= was not copied: permission denied)/g)?.sort() ?? stderr,
    ]).toEqual([1, ['closed/large', 'fixed', 'fixed-large']]);
    const compare = `${source}; cp -r tree/. ../shared/shell 2>/dev/null; cd ../shared; diff -r drvs shell
      acls() { cd $1; find . | sort | getfacl -; }; diff <(acls drvs) <(acls shell); stat -c %U:%a drvs/{large,raw}`;
    expect(await sh('ana', compare)).toBe('beto:660\nana:2550\n');
    await cli('ana', 'cp', '-p', join(folder, 'tree/sub/run'), 'lab:/home/ana/');
    expect(await sh('ana', 'stat -c %a run; chmod -R u+w tree; rm -r tree run')).toBe('777\n');
  });

  test('`drvs cp -r` carries large and small files in both directions past the agents', async () => {
    await run('mkdir bulk; cd bulk; head -c 24M /dev/urandom >large; split -b 500K large');
    const agents = (await stack.parts()).filter(({ name }) => name.startsWith('node'));
    const readMiB = () =>
      agents.reduce(
        (sum, { pid }) =>
          sum + /rchar: (\d+)/.exec(readFileSync(`/proc/${pid}/task/${pid}/io`, 'utf8'))[1] / 2 ** 20,
        0,
      );
    const before = readMiB();
    expect(before).toBeGreaterThan(0);
    await cli('ana', 'cp', '-r', `${folder}/bulk`, 'lab:/home/ana/');
    await cli('ana', 'cp', '-r', 'lab:/home/ana/bulk', `${folder}/back`);
    expect(readMiB() - before).toBeLessThan(20);
    execFileSync('sh', ['-c', 'diff -r bulk back'], { cwd: folder });
    expect(await sh('ana', 'stat -c %U bulk/large; rm -r bulk')).toBe('ana\n');
  });

  test('a backup is restored in place after a transfer and a retirement, with its ACLs', async () => {
    async function add(name) {
      await addPerson(name);
      await rest('PUT', `drvms/lab/shares/${name}`, { access: 'use' });
    }
    for (const name of ['elena', 'fede']) await add(name);
    await sh('elena', 'echo hers >diary');
    const uid = Number(await sh('fede', 'echo his >diary; ln diary twin; id -u'));
    const { result } = await succeed(stack, 'backups', { drvm: 'lab' });
    for (const [name, action] of Object.entries({ elena: 'transfer', fede: 'retire' })) {
      await drvs(`user remove ${name} --yes`);
      await add(name);
      await drvs(`account ${action} lab ${name}`);
      await sh(name, 'echo later >diary');
    }
    await drvs(`backup restore ${result.backup} --yes`);
    expect(await sh('elena', 'cat diary ../shared/marks')).toBe(
      'hers\ncat: ../shared/marks: Permission denied\n',
    );
    expect(await sh('beto', 'cat ../shared/marks')).toBe('beto');
    expect(await sh('fede', `ls -A; cat ../fede.${uid}/diary`)).toMatch(/^cat: .*Permission denied\n$/);
    expect((await cli('carla', 'cp', `lab:/home/fede.${uid}/twin`, '-')).stdout).toBe('his\n');
  });
}

/** Before the conversion. */
export function refusedConversionTests() {
  test('leaves the DRVM as it was when a path could not be kept', async () => {
    await sh('ana', 'echo kept >carla');
    expect(await cli('carla', 'account', 'convert', 'lab', '--yes')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(
        'lab keeps its shared account: /home/carla exists and is not a directory',
      ),
    });
    expect(await sh('ana', 'whoami; mv carla kept')).toBe('user\n');
  });
}

/** After it. */
export function protectedFolderTests() {
  test('lets only a manager remove a write-protected folder of the shared account', async () => {
    // The conversion of a DRVM without an owner leaves such folders.
    const script =
      'mkdir protected; echo raw >protected/data; chown -R --reference=. protected; chmod -R a-w protected';
    const { id } = await rest('GET', 'drvms/lab');
    execFileSync('sh', ['-ec', script], { cwd: `${stack.data}/pool/drvms/${id}/home/shared` });
    const remove = (user) =>
      stack.rest(
        'DELETE',
        'drvms/lab/files?path=/home/shared/protected&recursive=true',
        undefined,
        tokens[user],
      );
    expect((await remove('ana')).body.detail).toContain('Permission denied');
    expect((await remove('carla')).status).toBe(204);
  });
}
