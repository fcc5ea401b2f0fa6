import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { labTest, labTestWith } from '../../support/lab.js';
import { testWith } from '../../support/requirements.js';
import { busyboxSif, sifOf, withBusybox } from '../../support/sif.js';
import { folder, run, SLOW_MS } from '../interactive/site.js';
import {
  drvs,
  eventuallyPrints,
  gate,
  move,
  open,
  outputOf,
  sh,
  submit,
  taskOf,
  untilJob,
  untilOutput,
} from './lab.js';

jest.setTimeout(SLOW_MS);

const PROGRAMS = join(import.meta.dirname, '../programs');

export function containerTests() {
  beforeAll(async () => {
    writeFileSync(join(folder, 'one.sif'), busyboxSif('one'));
    writeFileSync(join(folder, 'two.sif'), busyboxSif('two'));
    writeFileSync(join(folder, 'device.sif'), busyboxSif('device', "-p 'device c 644 0 0 1 3'"));
    await run(`scp one.sif two.sif device.sif lab@drvs:`);
    await run(
      `(cd '${PROGRAMS}'; tar -c job-control.py child-times.py keeps-capabilities.py) | ssh lab@drvs tar -x`,
    );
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

  test('variables rank and expand as in Apptainer, also with names that dash drops', async () => {
    const build = `rm root/bin/sh; cp -L /bin/sh /bin/bash root/bin
      cp -L --parents $(ldd /bin/sh /bin/bash | grep -o '[[:space:]]/[^ ]*' | sort -u) root; cd root/.singularity.d
      echo 'export TOOL="\${TOOL:-image}" LIST=$LIST:image PATH=/opt/bin:/usr/bin; source /dev/null; cd /' >env/10-docker2singularity.sh
      printf '#!/bin/sh\\nOCI_ENTRYPOINT=\\nexec "$@"\\n' >runscript; cd ../..; mksquashfs root result -quiet -no-progress`;
    writeFileSync(join(folder, 'docker.sif'), sifOf(withBusybox('docker', build)));
    await run('scp docker.sif lab@drvs:');
    const script = `greet() { echo hello; }; export -f greet; export TOOL=caller LIST=caller LANG=C.UTF-8
      for action in exec run; do env a.b=$action apptainer $action docker.sif env | grep '^a.b'; done
      echo 'OWN=read' >own; BASH_ENV=own LD_PRELOAD=libc.so.6 apptainer shell docker.sif <<<'greet; echo $TOOL $LIST $OWN $LD_PRELOAD'
      apptainer exec docker.sif sh -c 'echo $PATH'
      echo A=1 >first; echo B=2 >second
      for more in '' --no-eval; do apptainer exec $more --env-file first --env-file second --env 'C="$TOOL"' docker.sif sh -c 'echo $A $B $C'; done
      umask 077; APPTAINER_CLEANENV=true apptainer exec --no-umask docker.sif sh -c 'umask; echo $LANG $HOME $PWD; env | grep -c FUNC'
      APPTAINER_CONTAIN=1 apptainer exec docker.sif true; apptainer exec docker.sif none; echo $?`;
    expect((await sh('ana', script)).split('\n')).toEqual([
      ...['a.b=exec', 'a.b=run', 'hello', 'image :image read libc.so.6'],
      ...[
        '/opt/tool:/opt/bin:/usr/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin:/bin',
        '1 2 "image"',
        '1 2 "$TOOL"',
      ],
      ...['0022', 'C /home/ana /home/ana', '0', expect.stringContaining('--contain is not supported')],
      ...['apptainer: error: none cannot be run: No such file or directory', '255', ''],
    ]);
  });

  test('a container takes only input that it reads', async () => {
    const loop = 'while read name; do apptainer exec one.sif echo $name; done';
    const script = `seq 2 >list; ${loop} <list; seq 3 4 | ${loop}; seq 100000 | apptainer exec one.sif md5sum; seq 100000 | md5sum; apptainer exec one.sif cat <list`;
    expect(await sh('ana', script)).toMatch(/^1\n2\n3\n4\n(\w{32} {2}-\n)\1(1\n2\n)$/);
  });

  test("a container has its caller's /tmp, descriptors and localhost, and a SIF file is a program", async () => {
    const inside = `cat /tmp/input /dev/shm/input $1; echo new >/tmp/result; rm /tmp/input; echo other >/tmp/input
      echo fifth >&5; echo sent | nc 127.0.0.1 7001; exit 4`;
    const script = `cat >inside <<'END'\n${inside}\nEND
      echo old >/tmp/result; echo one >/tmp/input; ln /tmp/input /tmp/link; echo two >/dev/shm/input
      busybox nc -l -p 7001 < <(sleep 600) >/tmp/received & until grep -q :1B59 /proc/net/tcp*; do sleep 0.05; done
      apptainer exec one.sif sh inside <(echo three) 5>/tmp/fifth; echo $?; wait $!; cat /tmp/{result,link,fifth,received}
      echo 'THREADS=4 # per job' >settings; apptainer exec --env-file settings one.sif sh -c 'echo "[$THREADS]"'
      chmod +x one.sif; ./one.sif alone`;
    expect(await sh('ana', script)).toBe('one\ntwo\nthree\n4\nnew\none\nfifth\nsent\n[4]\nruns alone\n');
  });

  test('a container gets its caller’s signals and limits, and no more rights', async () => {
    const state =
      "grep -E '^(Cap|NoNew|Seccomp|[UG]id|Groups|Cpus_allowed:)' /proc/self/status; cat /proc/self/cgroup; ulimit -n; ls /proc/self/fd";
    const waits = `apptainer exec one.sif sh -c 'trap "echo caught" USR1; echo $$ >/tmp/pid; echo log >>/tmp/log; sleep 600 & wait; exec sleep 600'`;
    const script = `ulimit -n 500; cat >state <<'END'\n${state}\nEND
      diff <(bash state 62<&- 63<&-) <(apptainer exec one.sif sh state 62<&- 63<&-)
      ${waits} >/tmp/out & until [ -s /tmp/log ]; do sleep 0.05; done; kill -USR1 $!; until [ -s /tmp/out ]; do sleep 0.05; done
      disown; kill -KILL $!; while [ -e /proc/$(cat /tmp/pid) ]; do sleep 0.05; done; cat /tmp/log /tmp/out`;
    expect(await sh('ana', script)).toBe('log\ncaught\n');
    expect(await sh('beto', 'grep -c drvs-container /proc/mounts')).toBe('0\n');
    const terminal = `ssh -qtt lab@drvs "apptainer exec one.sif sh -ic 'set -o | grep monitor >/dev/tty; exit 3'"`;
    expect(await run(`${terminal} || echo $?`)).toMatch(/^monitor +on\r\n3\n$/m);
  });

  test('the command is its caller’s child, and containers of one task can read each other’s descriptors', async () => {
    const script = `apptainer exec one.sif sh -c 'exec 3</opt/tool/version; echo $$ $PPID >/tmp/pids; exec sleep 600' &
      until [ -s /tmp/pids ]; do sleep 0.05; done; echo $! $$ | diff - /tmp/pids
      apptainer exec two.sif cat /proc/$!/fd/3; cat /proc/$!/fd/3; kill $!
      diff <(stat -c %u:%g /home/*) <(apptainer exec one.sif stat -c %u:%g /home/*)`;
    expect(await sh('ana', script)).toBe('one\none\n');
  });

  test('a program that keeps the capabilities of entering a container is killed', async () => {
    await sh('beto', 'echo private >secret');
    const script = `{ python3 keeps-capabilities.py one.sif /home/beto/secret; } 2>/dev/null; echo $?
      apptainer exec one.sif cat /home/beto/secret`;
    expect(await sh('ana', script)).toBe(
      "received\n137\ncat: can't open '/home/beto/secret': Permission denied\n",
    );
  });

  test('with --pid, the processes of a container end with its command', async () => {
    const script = `apptainer exec --pid one.sif sh -c 'setsid sh -c "sleep 602 & wait" & sleep 0.2; exit 3' | cat
      echo \${PIPESTATUS[0]}; pgrep -c -f '^sleep 602'
      apptainer exec -p one.sif sh -c 'trap "exit 4" USR1; touch /tmp/began; sleep 602 & wait' &
      until [ -e /tmp/began ]; do sleep 0.05; done; kill -USR1 $!; wait $!; echo $?`;
    expect(await sh('ana', script)).toBe('3\n0\n4\n');
  });

  test('a container with --ipc has its own IPC objects, and keeps its job in place', async () => {
    const count = 'wc -l </proc/sysvipc/shm';
    const id = await submit(
      'ana',
      '--mem=100',
      `ipcmk -M 4096 >/dev/null; apptainer exec one.sif sh -c '${count}'
      apptainer exec --ipc one.sif sh -c '${count}; ${gate('ipc')}'`,
    );
    await untilOutput('ana', id, /^2\n1\n$/);
    await expect(move(await taskOf(id))).rejects.toThrow('it runs a container with --ipc');
    await open('ipc');
    await untilJob(id, { state: 'COMPLETED' });
  });

  labTest('a job moves while it starts one container after another', async () => {
    const id = await submit(
      'ana',
      '--mem=100',
      `each() { for ((n = 0; n == 0 || $(ls /home/shared | grep -c loop.open) == 0; n++)); do
          [ "$(apptainer exec $1 one.sif sh -c 'cat /opt/tool/version; echo $0' $n)" = one$'\\n'$n ] || echo wrong
        done; }
      echo ready; each & each --pid; wait`,
    );
    await untilOutput('ana', id, /ready/);
    for (let moves = 0; moves < 10; moves++) await move(await taskOf(id));
    await open('loop');
    await untilJob(id, { state: 'COMPLETED' });
    expect(await outputOf('ana', id)).toBe('ready\n');
  });

  test('signals, exit codes and pipes act on a container as on a child', async () => {
    const cases = `echo 'trap "echo caught" USR1; sleep 1 & touch /tmp/began; wait $!; wait $!; echo child $?' >traps
      began() { until rm /tmp/began 2>/dev/null; do sleep 0.05; done; }
      left() { for _ in $(seq 50); do pgrep -f '^sleep 601' >/dev/null || return; sleep 0.1; done; echo left; }
      tree='sleep 601 & touch /tmp/began; wait'
      $run sh traps & began; kill -USR1 $!; wait $!
      setsid $run sh traps & began; kill -USR1 -- -$!; wait $!
      timeout 2 $run sh -c "$tree"; echo timeout $?; began; left
      setsid $run sh -c "$tree" & began; kill -KILL -- -$!; wait $!; echo killed $?; left
      $run sh -c 'echo $$ >/tmp/first; (sleep 1; touch /tmp/survived) & touch /tmp/began; exec sleep 601' & began; kill -KILL $!
      wait $!; echo alone $?; while [ -e /proc/$(cat /tmp/first) ]; do sleep 0.05; done; until rm /tmp/survived; do sleep 0.05; done
      $run sh -c 'kill -SEGV $$'; echo crashed $?
      $run setsid sh -c 'sleep 0.2; exit 5'; echo session $?
      $run yes | head -1; echo \${PIPESTATUS[*]}
      python3 -c 'import os, pty, sys
pid, fd = pty.fork()
if pid == 0: os.execvp("sh", ["sh", "-c", sys.argv[1] + " | cat"])
os.read(fd, 9); os.write(fd, b"\\x03"); print("interrupted", os.waitpid(pid, 0)[1])' "$run sh -c '(echo ready; exec sleep 601); :'"; left`;
    const script = `cat >cases <<'END'\n${cases}\nEND
      for run in env 'apptainer exec one.sif'; do run=$run bash cases 2>/dev/null; done; true`;
    const expected =
      'caught\nchild 0\ncaught\nchild 138\ntimeout 124\nkilled 137\nalone 137\ncrashed 139\nsession 5\ny\n141 0\ninterrupted 2\n';
    expect(await sh('ana', script)).toBe(expected.repeat(2));
  });

  test('job control and /dev/tty work for a container as for a child', async () => {
    const script = `for run in busybox 'apptainer exec one.sif'; do python3 job-control.py "$run"; done`;
    expect(await sh('ana', script)).toBe('as a child\n'.repeat(2));
  });

  test('the CPU time and peak memory of a command count for its callers, also across a move', async () => {
    const script = `python3 child-times.py 'apptainer exec one.sif' /home/shared/times.open`;
    const id = await submit('ana', '--mem=200', script);
    await untilOutput('ana', id, /ready/);
    await move(await taskOf(id));
    await open('times');
    await untilJob(id, { state: 'COMPLETED' });
    expect(await outputOf('ana', id)).toBe('ready\ncounted\n');
  });

  test('containers keep their terminals through a move', async () => {
    const script = "python3 job-control.py 'apptainer exec one.sif' /home/shared/terminals.open";
    const id = await submit('ana', '--mem=100', script);
    await untilOutput('ana', id, /ready/);
    await move(await taskOf(id));
    await open('terminals');
    await untilOutput('ana', id, /^ready\nas a child\n$/);
    await untilJob(id, { state: 'COMPLETED' });
  });

  test('a command has the bytes, settings and directory of its caller, and its jobs can outlive it', async () => {
    const cases = `$run printf '[%s]' '' -- $'\\xff' | od -An -tx1
      script=kept $run sh -c 'echo $script'
      (cd /usr/share/doc; $run sh -c 'pwd; ls -d bash')
      (trap '' PIPE; $run grep SigIgn /proc/self/status)
      chrt -b 0 setarch -R ionice -c3 $run sh -c 'cut -d" " -f41 /proc/self/stat; cat /proc/self/personality; ionice'
      $run sh -c 'exec >&- 2>&-; until rm /tmp/closed; do sleep 0.05; done' 2>&1 | (cat; touch /tmp/closed)
      $run sh -c '(until rm /tmp/ended 2>&-; do sleep 0.05; done; echo later) &' > >(cat); touch /tmp/ended; wait $!
      seq 40 | xargs -P 8 -n 1 $run echo | sort -n | diff - <(seq 40)`;
    const script = `cat >cases <<'END'\n${cases}\nEND
      for run in busybox "apptainer exec $HOME/one.sif"; do run=$run bash cases; done`;
    const expected =
      ' 5b 5d 5b 2d 2d 5d 5b ff 5d\nkept\n/usr/share/doc\nbash\nSigIgn:\t0000000000001000\n3\n00040000\nidle\nlater\n';
    expect(await sh('ana', script)).toBe(expected.repeat(2));
  });

  test('binds are mounts, of any file or folder of the task', async () => {
    const binds = '-B input:/data:ro,input/table:/opt/table,/usr/share:/mnt/paths/item_0,input:/tmp';
    const inside =
      'realpath /data/table; touch /data/new; cat /opt/table; ls -d /mnt/paths/item_0/doc; touch /tmp/made';
    expect(await sh('ana', `apptainer exec ${binds} one.sif sh -c '${inside}'; ls input`)).toBe(
      '/data/table\ntouch: /data/new: Read-only file system\n42\n/mnt/paths/item_0/doc\nmade\ntable\n',
    );
  });

  test('a missing destination in the home or in /tmp is created, as Apptainer does', async () => {
    const binds = '-B input:$HOME/new/data,input/table:/tmp/new/table';
    expect(
      await sh(
        'ana',
        `apptainer exec ${binds} one.sif cat new/data/table /tmp/new/table; stat -c '%U %F' new/data /tmp/new/table`,
      ),
    ).toBe('42\n42\nana directory\nana regular empty file\n');
  });

  test('what cannot work is refused by name', async () => {
    const refusals = {
      'exec --fakeroot one.sif true': '--fakeroot is not supported',
      'pull x': 'apptainer pull is not supported',
      'exec docker://debian true': 'docker:// is not supported',
      'exec -B .:/data:z one.sif true': 'bind option z',
      'exec -B /tmp:/home/beto/none one.sif true': 'cannot create the bind destination /home/beto/none',
      'exec -B none:/data one.sif true': 'does not exist',
      'exec -B .:/proc one.sif true': 'nothing can be bound at /proc',
      'exec -B .:/home/ana/devices one.sif true': 'nothing can be bound at /dev',
      "exec --env A=$'\\xff' one.sif true": 'the value of A is not UTF-8',
      'exec none.sif true': 'No such file',
      'exec cut.sif true': 'damaged or incomplete',
      'exec zeroed.sif true': 'cannot be unpacked',
      'exec device.sif true': 'cannot be unpacked',
    };
    const prepare =
      'ln -s /dev devices; head -c 9000 one.sif >cut.sif; cp one.sif zeroed.sif; dd if=/dev/zero of=zeroed.sif bs=1k seek=5 count=9 conv=notrunc status=none';
    const lines = Object.keys(refusals).map((words) => `apptainer ${words}; echo exit $?`);
    const outputs = (await sh('ana', [prepare, ...lines].join('\n'))).split('exit 255\n').slice(0, -1);
    expect(outputs).toEqual(Object.values(refusals).map((text) => expect.stringContaining(text)));
    expect(await sh('beto', 'ln -s ../ana/one.sif; apptainer exec one.sif true')).toContain(
      'Permission denied',
    );
  });

  test('a job moves with its containers and their binds, also after the file has changed', async () => {
    const inside = `exec 3<"/opt/tool/version" 4>result 5>>/data/log 6<>/data/gone; rm /data/gone; echo own >$TMPDIR/note; echo ready
      ${gate('container')}; cat - $TMPDIR/note input <&3 >&4; echo inner >&5; touch /fixed/new; exit 0`;
    const id = await submit(
      'ana',
      '--mem=100 --tmp=50M',
      `cp one.sif job.sif; mkdir bound; cd $(mktemp -d); echo given >input
      (cd /usr/share; apptainer exec ~/two.sif sh -c 'echo ready; ${gate('container')}; ls doc >/dev/null') &
      apptainer exec -B ~/bound:/data,$HOME/bound:/fixed:ro ~/job.sif sh -c '${inside}'; wait
      cat result ~/bound/*; apptainer exec ~/job.sif cat /opt/tool/version`,
    );
    await untilOutput('ana', id, /ready\nready/);
    await move(await taskOf(id));
    await sh('ana', 'cp two.sif job.sif; echo outer >>bound/log');
    await move(await taskOf(id));
    await open('container');
    await untilJob(id, { state: 'COMPLETED' });
    expect(await outputOf('ana', id)).toBe(
      'ready\nready\ntouch: /fixed/new: Read-only file system\none\nown\ngiven\nouter\ninner\ntwo\n',
    );
  });

  labTest('a job stays while its container has bound a file that was replaced', async () => {
    const id = await submit(
      'ana',
      '--mem=100',
      `echo old >setting; apptainer exec -B setting:/setting one.sif sh -c 'echo ready; ${gate('replaced')}; cat /setting'`,
    );
    await untilOutput('ana', id, /ready/);
    await sh('ana', 'rm setting; echo new >setting');
    await expect(move(await taskOf(id))).rejects.toThrow('bound at /setting was removed or replaced');
    await open('replaced');
    await untilJob(id, { state: 'COMPLETED' });
    expect(await outputOf('ana', id)).toBe('ready\nold\n');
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
      await move(await taskOf(id));
      await sh('ana', 'touch musl/go');
      await untilJob(id, { state: 'COMPLETED' });
      expect(await outputOf('ana', id)).toBe('same\n');
    },
  );

  test('the containers of a job share its memory', async () => {
    const hold =
      "apptainer exec one.sif sh -c 'mkfifo /tmp/$$; exec dd if=/dev/zero bs=50M count=1 1<>/tmp/$$'";
    const id = await submit('ana', '--mem=70', `${hold} & ${hold} & wait -n`);
    await untilJob(id, { state: 'OUT_OF_MEMORY' });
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
