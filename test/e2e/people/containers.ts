import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { labTest, labTestWith } from '../../support/lab.js';
import { testWith } from '../../support/requirements.js';
import { busyboxSif, sifOf, withBusybox } from '../../support/sif.js';
import { folder, run, SLOW_MS, stack } from '../interactive/site.js';
import {
  drvs,
  ended,
  eventuallyPrints,
  gate,
  move,
  open,
  outputOf,
  sh,
  start,
  submit,
  taskOf,
  until,
  untilJob,
  untilOutput,
} from './lab.js';

jest.setTimeout(SLOW_MS);

/** Of the job's task, and of its containers. */
async function nodesOf(id) {
  const { pid } = await taskOf(id);
  const tasks = await stack.list('drvms/lab/processes');
  return tasks.filter((task) => [task.pid, task.movesWith].includes(pid)).map(({ node }) => node);
}

export function containerTests() {
  beforeAll(async () => {
    writeFileSync(join(folder, 'one.sif'), busyboxSif('one'));
    writeFileSync(join(folder, 'two.sif'), busyboxSif('two'));
    writeFileSync(join(folder, 'device.sif'), busyboxSif('device', "-p 'device c 644 0 0 1 3'"));
    await run('scp one.sif two.sif device.sif lab@drvs:');
  });

  test('exec, run and shell see the image, the home, the binds and the variables', async () => {
    const script = `mkdir -p input; echo 42 >input/table; export KEPT=yes; umask 027
      apptainer exec one.sif sh -c 'cat /opt/tool/version; whoami; pwd; umask; echo $COLOR $KEPT \${PATH%%:*}; ls /usr; exit 3'; echo $?
      APPTAINERENV_COLOR=red singularity -q exec -e --env A=1,2,B=3 -B input:/data --pwd /data one.sif sh -c 'cat table; echo $COLOR $KEPT $A $B'
      apptainer run one.sif 'a b'; echo 'echo $((6 * 7))' | apptainer shell one.sif`;
    expect(await sh('ana', script)).toBe(
      'one\nana\n/home/ana\n0027\nblue yes /opt/tool\nls: /usr: No such file or directory\n3\n42\nred 1,2 3\nruns a b\n42\n',
    );
  });

  test('a container takes only input that it reads', async () => {
    const loop = 'while read name; do apptainer exec one.sif echo $name; done';
    const script = `seq 2 >list; ${loop} <list; seq 3 4 | ${loop}; seq 100000 | apptainer exec one.sif md5sum; seq 100000 | md5sum; apptainer exec one.sif cat <list`;
    expect(await sh('ana', script)).toMatch(/^1\n2\n3\n4\n(\w{32} {2}-\n)\1(1\n2\n)$/);
  });

  test("a container works on its caller's /tmp, and a SIF file is a program", async () => {
    const inside =
      'cat link; sort -T /tmp list >sorted; mv list moved; rm -r old; echo more >>log; ln -sf sorted link; exit 4';
    const script = `cd $(mktemp -d); printf 'b\\na\\n' >list; ln -s list link; mkdir -p old/a; touch old/a/b; echo first >log; ln log same
      apptainer exec -B $PWD ~/one.sif sh -c '${inside}'; echo $? *; cat link same
      apptainer exec -B $PWD:/data --pwd /data ~/one.sif sh -c 'echo in >log; echo; until [ -e ~/changed ]; do sleep 0.1; done' |
        { read line; echo out >log; touch ~/changed; }; cat log log.from-container
      echo 'THREADS=4 # per job' >settings; apptainer exec --env-file settings ~/one.sif sh -c 'echo "[$THREADS]"'
      cd; rm changed; chmod +x one.sif; ./one.sif alone`;
    expect(await sh('ana', script)).toMatch(
      /^b\na\n4 link log moved same sorted\na\nb\nfirst\nmore\n.*log was changed both in the container and outside.*\n.*\nout\nin\n\[4\]\nruns alone\n$/,
    );
  });

  test('what cannot work is refused by name', async () => {
    const refusals = {
      'exec --fakeroot one.sif true': '--fakeroot is not supported',
      'pull x': 'apptainer pull is not supported',
      'exec docker://debian true': 'docker:// is not supported',
      'exec one.sif cat /dev/shm/x': 'does not share /dev/shm',
      'exec -B .:/data:ro one.sif true': 'bind option ro',
      'exec -B none:/data one.sif true': 'does not exist',
      'exec -B .:/etc/drvs one.sif true': 'nothing can be bound at /etc/drvs',
      'exec none.sif true': 'No such file',
      'exec cut.sif true': 'damaged or incomplete',
      'exec zeroed.sif true': 'cannot be unpacked',
      'exec device.sif true': 'cannot be unpacked',
    };
    const prepare =
      'head -c 9000 one.sif >cut.sif; cp one.sif zeroed.sif; dd if=/dev/zero of=zeroed.sif bs=1k seek=5 count=9 conv=notrunc status=none';
    const lines = Object.keys(refusals).map((words) => `apptainer ${words} || echo refused`);
    const outputs = (await sh('ana', [prepare, ...lines].join('\n'))).split('refused\n').slice(0, -1);
    expect(outputs).toEqual(Object.values(refusals).map((text) => expect.stringContaining(text)));
    expect(await sh('ana', 'OMPI_COMM_WORLD_SIZE=2 apptainer exec one.sif true')).toContain(
      'rank of an MPI launcher',
    );
    expect(await sh('beto', 'ln -s ../ana/one.sif; apptainer exec one.sif true')).toContain(
      'Permission denied',
    );
  });

  test('a job and its container move together, also after the file has changed', async () => {
    const inside = `exec 3<"/opt/tool/version" 4>result; echo own >$TMPDIR/note; echo ready; ${gate('container')}; cat - $TMPDIR/note input <&3 >&4`;
    const id = await submit(
      'ana',
      '--mem=100 --tmp=50M',
      `cp one.sif job.sif; cd $(mktemp -d); echo given >input; apptainer exec -B $PWD ~/job.sif sh -c '${inside}'; cat result; apptainer exec ~/job.sif cat /opt/tool/version`,
    );
    await untilOutput('ana', id, /ready/);
    await sh('ana', 'cp two.sif job.sif');
    const tasks = (await stack.list('drvms/lab/processes')).filter(
      ({ job, command }) => job === id || command.startsWith('apptainer'),
    );
    expect(tasks).toHaveLength(2);
    await Promise.all(tasks.map(move));
    expect(await nodesOf(id)).toEqual(tasks.map(({ node }) => (node === 'node1' ? 'node2' : 'node1')));
    await open('container');
    await untilJob(id, { state: 'COMPLETED' });
    expect(await outputOf('ana', id)).toBe('ready\none\nown\ngiven\ntwo\n');
  });

  labTest('a job returns to its container if that cannot follow', async () => {
    const script = `mkfifo pipe; exec 3<>pipe; touch piped; ${gate('return')}`;
    const neighbour = await start('ana', script);
    const inside = `until [ -e piped ]; do sleep 0.1; done; exec 3<>pipe; echo ready; ${gate('return')}`;
    const id = await submit('ana', '--mem=100', `apptainer exec one.sif sh -c '${inside}'`);
    await untilOutput('ana', id, /ready/);
    const task = await taskOf(id);
    await expect(move(task)).rejects.toThrow(/stays with its container.*shares the FIFO/);
    expect(await nodesOf(id)).toEqual([task.node, task.node]);
    await open('return');
    await ended(neighbour.pid);
    await untilJob(id, { state: 'COMPLETED' });
  });

  testWith('identity-programs')("musl's posix_fallocate works in a pool without quotas", async () => {
    const build = `musl-gcc '${join(import.meta.dirname, '../programs/allocate.c')}' -o root/bin/allocate
      mkdir root/lib; cp -L /lib/ld-musl-*.so.1 root/lib; mksquashfs root result -quiet -no-progress`;
    writeFileSync(join(folder, 'allocate.sif'), sifOf(withBusybox('allocate', build)));
    await run('scp allocate.sif lab@drvs:');
    expect(await sh('ana', 'apptainer exec -e allocate.sif allocate')).toBe('0 3000000 1 kept\n'.repeat(2));
  });

  labTestWith('identity-programs')(
    'a musl program keeps its device numbers and times when its container moves',
    async () => {
      const build = `musl-gcc '${join(import.meta.dirname, '../programs/moves/same-file.c')}' -o root/bin/same-file
      mkdir root/lib; cp -L /lib/ld-musl-*.so.1 root/lib; mksquashfs root result -quiet -no-progress`;
      writeFileSync(join(folder, 'musl.sif'), sifOf(withBusybox('musl', build)));
      await run('scp musl.sif lab@drvs:');
      const id = await submit(
        'ana',
        '--mem=100',
        'mkdir musl; cd musl; apptainer exec -e ../musl.sif same-file go',
      );
      await eventuallyPrints('ana', 'ls musl', /^ready\n$/);
      await move(
        (await stack.list('drvms/lab/processes')).find(({ command }) => command.startsWith('apptainer')),
      );
      await sh('ana', 'touch musl/go');
      await untilJob(id, { state: 'COMPLETED' });
      expect(await outputOf('ana', id)).toBe('same\n');
    },
  );

  test('the containers of a job share its memory, and end with it', async () => {
    const hold = "apptainer exec one.sif sh -c 'dd if=/dev/zero bs=50M count=1 | sleep 600'";
    const id = await submit('ana', '--mem=70', `${hold} & ${hold} & wait -n`);
    await untilJob(id, { state: 'OUT_OF_MEMORY' });
    await until(
      'no container is left',
      async () =>
        !(await stack.list('drvms/lab/processes')).some(({ command }) => command.startsWith('apptainer')),
    );
  });

  labTest('one of the department’s images runs too', async () => {
    writeFileSync(
      join(folder, 'tools.tar'),
      withBusybox('imported', 'rm -r root/.singularity.d; tar -cf result -C root .'),
    );
    await drvs(`image import tools ${join(folder, 'tools.tar')} --tenant fisica`);
    await eventuallyPrints('ana', 'apptainer exec drvs://tools cat /opt/tool/version', /^imported\n$/);
  });
}
