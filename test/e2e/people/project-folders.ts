import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { labTest } from '../../support/lab.js';
import { busyboxSif } from '../../support/sif.js';
import { attempt, begin, folder, rest, run, SLOW_MS, stack, tokens } from '../interactive/site.js';
import {
  cli,
  drvs,
  ended,
  eventuallyPrints,
  gate,
  move,
  open,
  outputOf,
  printed,
  refusalOf,
  sh,
  start,
  submit,
  taskOf,
  until,
  untilJob,
  untilOutput,
} from './lab.js';

jest.setTimeout(SLOW_MS);

const OPTICS = '/home/projects/optics';
const setOptics = (options) => drvs(`project set lab optics ${options}`);
const foldersOf = async (user?) => (await rest('GET', 'drvms/lab/project-folders', undefined, user)).items;

async function backUp() {
  await drvs('backup create lab');
  return (await stack.list('backups')).toSorted((a, b) => b.createdAt.localeCompare(a.createdAt))[0].id;
}

/** The project has the members ana and beto. carla manages the DRVM, and is no member. */
export function projectFolderTests() {
  beforeAll(async () => {
    // This login task is older than the project.
    await run('ssh lab@drvs true');
    expect(await setOptics('--members ana,beto')).toMatchObject({ folder: OPTICS, folderProblem: null });
    await sh('ana', `umask 077; mkdir ${OPTICS}/data; echo lens >${OPTICS}/data/table`);
  }, SLOW_MS);

  test('members have the group, and change each other’s files whatever their umask', async () => {
    expect(await run(`ssh lab@drvs 'id -Gn; getent group optics; stat -c "%A %G" ${OPTICS}'`)).toBe(
      'user optics\noptics:x:10000:ana,beto\ndrwxrws--- optics\n',
    );
    expect(await cli('beto', 'cp', join(folder, 'config'), `lab:${OPTICS}/data/uploaded`)).toMatchObject({
      code: 0,
    });
    expect(await sh('beto', `cd ${OPTICS}/data; echo prism >>table; cat table; stat -c '%U %G' *`)).toBe(
      'lens\nprism\nana optics\nbeto optics\n',
    );
    expect(await foldersOf('beto')).toMatchObject([{ path: OPTICS, isOwn: true }]);
  });

  test('nobody else reads the folder, not even a manager through a link in a member’s home', async () => {
    await sh('ana', `ln -s ${OPTICS} optics`);
    expect(await sh('carla', `cat ${OPTICS}/data/table`)).toContain('Permission denied');
    for (const path of [OPTICS, '/home/ana/optics'])
      await refusalOf('carla', 'GET', `drvms/lab/files/content?path=${path}/data/table`);
    const copy = await attempt(`scp lab@drvs:${OPTICS}/data/table .`, 'carla');
    expect(copy).toMatchObject({ code: 1, stderr: expect.stringMatching(/Permission denied|No such file/) });
  });

  test('what is copied or moved in becomes changeable too, unless it is private', async () => {
    await sh(
      'ana',
      `mkdir -p tree/sub; echo a >tree/sub/file; (umask 077; echo key >tree/private); cp -a tree ${OPTICS}/copied
       mkdir ${OPTICS}/unpacked; tar -c -C tree . | tar -x -C ${OPTICS}/unpacked; mv tree ${OPTICS}/moved`,
    );
    const change = 'for tree in copied unpacked moved; do echo b >>$tree/sub/file; touch $tree/sub/new; done';
    await eventuallyPrints('beto', `cd ${OPTICS}; ${change}; echo done`, /^done\n$/);
    expect(
      await sh('beto', `cd ${OPTICS}; cat */private 2>&1 | grep -c denied; stat -c %G:%a moved/sub/new`),
    ).toBe('3\noptics:660\n');
  });

  test('the file API names owners, changes modes, and moves a private folder to the members', async () => {
    const files = (user, method, what, body?) => rest(method, `drvms/lab/files${what}`, body, user);
    const path = `${OPTICS}/paper`;
    await sh('ana', 'mkdir -m 700 paper; echo draft >paper/text; (umask 077; echo key >paper/key)');
    await files('ana', 'POST', '/rename', { from: '/home/ana/paper', to: path });
    expect(await files('ana', 'PUT', '/mode', { path, mode: '750' })).toEqual({ skipped: 0 });
    await eventuallyPrints('beto', `echo more >>${path}/text && echo done`, /^done\n$/);
    expect((await files('beto', 'GET', `?list=true&path=${path}`)).items).toMatchObject([
      { owner: 'ana', group: 'user', isOwn: false, isReadOnly: true },
      { owner: 'ana', group: 'optics', isOwn: false, isReadOnly: false },
    ]);
    expect(await refusalOf('beto', 'PUT', 'drvms/lab/files/mode', { path, mode: '777' })).toContain(
      'another user',
    );
    expect(await refusalOf('beto', 'GET', `drvms/lab/files/archive?checkAccess=true&path=${path}`)).toContain(
      `${path}/key could not be read`,
    );
  });

  test('a job moves with a colleague’s file open there', async () => {
    const id = await submit(
      'beto',
      `--mem=60 -D ${OPTICS}/data`,
      `exec 3>>table; echo ready; ${gate('project-move')}; echo mirror >&3; tail -n 1 table; id -Gn`,
    );
    await untilOutput('beto', id, /ready/);
    await move(await taskOf(id));
    await open('project-move');
    await untilJob(id, { state: 'COMPLETED' });
    expect(await outputOf('beto', id)).toBe('ready\nmirror\nuser optics\n');
  });

  test('a removed member loses access at once, and only their tasks inside the folder end', async () => {
    const inside = await start('beto', `cd ${OPTICS}/data; echo ready; sleep 600`);
    const id = await submit(
      'beto',
      '--mem=60',
      `echo ready; ${gate('removed')}; cat ${OPTICS}/data/table; true`,
    );
    await untilOutput('beto', id, /ready/);
    await until('the task is inside', () => printed('beto', inside.pid));
    await setOptics('--remove beto');
    expect(JSON.stringify(await ended(inside.pid))).toContain('removed from the project optics');
    await refusalOf('beto', 'GET', `drvms/lab/files/content?path=${OPTICS}/data/uploaded`);
    await open('removed');
    await untilJob(id, { state: 'COMPLETED' });
    expect(await outputOf('beto', id)).toContain('Permission denied');
    expect(await foldersOf('beto')).toEqual([]);
    await setOptics('--add beto');
    expect(await sh('beto', `head -n 1 ${OPTICS}/data/table`)).toBe('lens\n');
  });

  test('the folder’s limit stops the member who fills it, and its files count against nobody’s own limit', async () => {
    await setOptics('--folder-limit 20Mi');
    const writer = await start('ana', `while :; do head -c 1M /dev/zero; sleep 0.02; done >${OPTICS}/big`);
    await until('the writer is stopped', async () =>
      (await stack.list('events?order=newest')).some(
        ({ data, text }) => data?.pid === writer.pid && text.includes(`stopped because ${OPTICS} uses`),
      ),
    );
    const upload = await cli('beto', 'cp', join(folder, 'config'), `lab:${OPTICS}/more`);
    expect(upload.stderr).toContain('has a limit of 20 MiB');
    expect(await sh('beto', 'head -c 30M /dev/zero >own; rm own; echo written')).toBe('written\n');
    const accounts = await stack.list('drvms/lab/accounts');
    expect(accounts.find(({ name }) => name === 'ana').diskUsedBytes).toBeLessThan(2 ** 20);
    await rest('POST', `drvms/lab/processes/${writer.pid}/kill`, { signal: 'KILL' }, 'ana');
    await sh('beto', `rm ${OPTICS}/big`);
    await setOptics('--folder-limit none');
  });

  test('a later project of the same name gets the files only if a manager says so, also after a restore', async () => {
    const backup = await backUp();
    await drvs('project remove lab optics');
    await setOptics('--members carla');
    const look = `ls ${OPTICS}; cat ${OPTICS}~10000/data/table; id -G`;
    const closed = `cat: ${OPTICS}~10000/data/table: Permission denied\n1000 10001\n`;
    expect(await sh('carla', look)).toBe(closed);
    await drvs(`backup restore ${backup} --into lab --yes`);
    expect(await sh('carla', look)).toBe(closed);
    expect(await foldersOf()).toMatchObject([{ project: 'optics' }, { name: 'optics~10000', project: null }]);
    await setOptics('--folder-from optics~10000');
    expect(
      await sh(
        'carla',
        `cd ${OPTICS}/data; umask 077; touch new; head -n 1 table; stat -c '%U %G %a' new table`,
      ),
    ).toBe('lens\ncarla optics 660\nana optics 660\n');
    await setOptics('--members ana,beto');
  });

  labTest(
    'git, rsync, an editor, SFTP and a container work there, and a terminal names the folder',
    async () => {
      writeFileSync(join(folder, 'one.sif'), busyboxSif('one'));
      await run(`scp one.sif lab@drvs:${OPTICS}/; rsync -a config lab@drvs:${OPTICS}/synced`);
      expect(await run('echo exit | ssh -tt lab@drvs 2>&1')).toContain(
        `Your project's folder: ${OPTICS}\r\n`,
      );
      const commit = 'git -c user.name=a -c user.email=a@example.org commit -qam';
      expect(
        await sh(
          'ana',
          `git init -q -b main source; cd source; echo a >file; git add file; ${commit} one; git clone -q . ${OPTICS}/clone`,
        ),
      ).toBe('');
      await eventuallyPrints('beto', `echo b >>${OPTICS}/synced && echo done`, /^done\n$/);
      expect(
        await sh(
          'beto',
          `cd ${OPTICS}/clone; umask 077; git config --global --add safe.directory $PWD; sed -i s/a/b/ file; ${commit} two; stat -c '%G %a' file`,
        ),
      ).toBe('optics 660\n');
      expect(
        await sh('ana', `cd ${OPTICS}; apptainer exec one.sif sh -c 'id -Gn; echo c >>clone/file'`),
      ).toBe('user optics\n');
    },
  );

  labTest('a removed member’s job ends if its container has a bind from the folder', async () => {
    writeFileSync(join(folder, 'one.sif'), busyboxSif('one'));
    await run('scp one.sif lab@drvs:', 'beto');
    const id = await submit(
      'beto',
      '--mem=100',
      `apptainer exec -B ${OPTICS}/data:/data one.sif sh -c 'echo ready; sleep 600'`,
    );
    await untilOutput('beto', id, /ready/);
    await setOptics('--remove beto');
    expect(JSON.stringify(await untilJob(id, { state: 'CANCELLED' }))).toContain(
      'removed from the project optics',
    );
    await setOptics('--add beto');
  });

  labTest('a login that runs programs keeps its groups, and says so to a new member', async () => {
    const session = begin("ssh lab@drvs 'echo ready; cat'", 'carla');
    await session.shows('ready');
    await setOptics('--add carla');
    expect(await run('echo exit | ssh -tt lab@drvs 2>&1', 'carla')).toContain(`${OPTICS} (it opens when`);
    session.close();
    await session.ended;
    await until(
      'a new login has the group',
      async () => (await run('ssh lab@drvs id -Gn', 'carla')) === 'user optics\n',
    );
    await setOptics('--remove carla');
  });

  labTest('a suspended job resumes although the mode of its open file has changed', async () => {
    const id = await submit(
      'ana',
      '--mem=60',
      `exec 3>>${OPTICS}/log; echo ready; ${gate('project-saved')}; echo kept >&3; cat ${OPTICS}/log`,
    );
    await untilOutput('ana', id, /ready/);
    await drvs('drvm suspend lab');
    chmodSync(`${stack.data}/pool/drvms/${(await rest('GET', 'drvms/lab')).id}${OPTICS}/log`, 0o664);
    await drvs('drvm resume lab');
    await open('project-saved');
    await untilJob(id, { state: 'COMPLETED' });
    expect(await outputOf('ana', id)).toBe('ready\nkept\n');
  });

  labTest(
    'a backup that is restored as a new DRVM keeps its folders closed until a project takes them over',
    async () => {
      await drvs(`backup restore ${await backUp()} --as copy --cpu 1 --memory 600Mi --nodes 1 --yes`);
      await rest('PUT', 'drvms/copy/shares/beto', { access: 'use' });
      const path = `drvms/copy/files/content?path=/home/projects/lenses/data/table`;
      await drvs('project set copy lenses --members beto');
      expect((await stack.rest('GET', path, undefined, tokens.beto)).status).toBe(404);
      await drvs('project set copy lenses --folder-from optics');
      expect(
        (await cli('beto', 'run', 'copy', '--', 'head', '-n1', '/home/projects/lenses/data/table')).stdout,
      ).toBe('lens\n');
      await drvs('drvm delete copy --yes');
    },
  );
}
