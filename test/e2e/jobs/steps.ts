import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { expect, jest, test } from '@jest/globals';
import { labTestWith } from '../../support/lab.js';
import { testWith } from '../../support/requirements.js';
import { ROOT } from '../../support/stack.js';
import { SLOW_MS, stack, succeeded } from '../linux-cluster/lab.js';
import { bash, completed, home, submit, untilEmpty } from './queue.js';

jest.setTimeout(SLOW_MS);

/** Runs `srun --pty` on a terminal of 40 by 100, interrupts a command in it, and prints the exit code. */
const TYPIST = `
import fcntl, os, pty, struct, termios
pid, terminal = pty.fork()
if pid == 0:
    fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack("4H", 40, 100, 0, 0))
    os.execlp("srun", "srun", "--pty", "bash")
for awaited, keys in [(b"$ ", b"sh -c 'stty size; exec sleep 3000'\\r"), (b"40 100", b"\\x03"), (b"$ ", b"exit 4\\r")]:
    screen = b""
    while awaited not in screen:
        screen += os.read(terminal, 999)
    os.write(terminal, keys)
print(os.waitstatus_to_exitcode(os.wait()[1]))`;

/** Speaks PMI-1 as MPICH does, and prints its rank, the size, the hosts' layout and what its neighbour has published. */
const PMI_CLIENT = `
ask() { echo "cmd=$*" >&3; read -r answer <&3; }
exec 3<>/dev/tcp/$(tr : / <<<$PMI_PORT)
ask initack pmiid=$PMI_ID; read size <&3; read rank <&3; read <&3
size=$(cut -d= -f3 <<<$size) rank=$(cut -d= -f3 <<<$rank)
ask put kvsname=x key=card$rank value=of$rank; ask barrier_in
ask get kvsname=x key=card$(((rank + 1) % size)); card=$answer
ask get kvsname=x key=PMI_process_mapping
echo $rank/$size $(sed 's/.*value=//' <<<$answer) $(sed 's/.*value=//' <<<$card)
ask finalize`;

export function stepTests() {
  test('ranks run on the hosts of the node list, and each gets all the input', async () => {
    const id = await submit(
      '-N 3 --ntasks-per-node=2',
      `diff <(srun hostname | sort -u) <(scontrol show hostnames | sort)
      seq 100000 | srun -l sh -c 'echo $SLURM_NODEID $(nproc) $(wc -l)' | sort`,
    );
    expect(await completed(id)).toBe(
      [0, 1, 2, 3, 4, 5].map((rank) => `${rank}: ${rank >> 1} 1 100000\n`).join(''),
    );
  });

  test('steps wait for the job’s CPUs, also for those of an srun that was killed', async () => {
    const step = `srun -n 1 -N 1 --exclusive sh -c 'mkdir /tmp/busy && sleep 0.3 && rmdir /tmp/busy && echo alone'`;
    const id = await submit(
      '-N 2',
      `for n in 1 2 3 4 5; do ${step} & done; wait
      srun sh -c 'touch began; exec sleep 3000' & disown; until [ -e began ]; do sleep 0.1; done; kill -KILL $!
      srun -Q sh -c 'while pgrep sleep >/dev/null; do :; done; echo free'`,
    );
    expect(await completed(id)).toBe(`${'alone\n'.repeat(5)}free\nfree\n`);
  });

  test('a step without --exact or -c has its nodes to itself, and the next one says why it waits', async () => {
    const id = await submit(
      '-N 1 -n 2',
      `srun -n 1 sh -c 'touch /tmp/began; until [ -s /tmp/said ]; do sleep 0.1; done; echo first $(nproc)' &
      until [ -e /tmp/began ]; do sleep 0.1; done
      srun -n 1 --overlap echo beside; srun -n 1 sh -c 'echo second $(nproc)' 2>/tmp/said; wait; cat /tmp/said`,
    );
    expect(await completed(id)).toMatch(
      /^beside\nfirst 2\nsecond 2\nsrun: Job \d+ step creation temporarily disabled.*--exact.*\n$/,
    );
  });

  test('a step is killed above its --mem, counted per node and with shared pages once', async () => {
    const hold = (then: string): string => `python3 -c 'import os, time; data = b"x" * (30 << 20); ${then}'`;
    const id = await submit(
      '-N 2 --ntasks-per-node=2 --mem=150',
      `srun -N 1 -n 1 --mem=50 ${hold('os.fork(); time.sleep(1.5)')}; echo $?
      srun -N 1 -n 2 -r 1 --mem=50 ${hold('time.sleep(3000)')}; echo $?
      srun -N 1 -n 1 --mem=20 ${hold('time.sleep(3000)')} 2>&1 | tail -1; srun -Q -N 1 -n 1 --mem=50 sh -c 'kill -9 $$'
      sacct -nP -o State,ExitCode -j $SLURM_JOB_ID | tail -4`,
    );
    expect(await completed(id)).toMatch(
      new RegExp(
        [
          '^0\nsrun: error: the step exceeded its memory limit \\(\\d+M > 50M\\).*\n.*tasks 0-1: Out Of Memory\n1',
          '.*task 0: Out Of Memory\n.*task 0: Killed by SIGKILL',
          'COMPLETED.0:0\nOUT_OF_MEMORY.0:125\nOUT_OF_MEMORY.0:125\nCANCELLED.0:9\n$',
        ].join('\n'),
      ),
    );
  });

  test('a step ends above its --mem on any node, and never for a file that it maps', async () => {
    const python = (code: string): string => `python3 -c 'import mmap, os, subprocess, time; ${code}'`;
    const greedy = python('data = b"x" * (100 << 20); time.sleep(3000)');
    const map = (path: string): string =>
      `m = mmap.mmap(os.open("${path}", 0), 0, prot=mmap.PROT_READ); m[::4096]`;
    const churn = '[len(b"x" * (40 << 20)) for _ in range(9)]';
    const step = 'srun -N 1 -n 1 -r 0 --mem=70';
    const id = await submit(
      '-N 2 --mem=300',
      `exec 2>/dev/null; truncate -s 100M /home/large; head -c 100M /dev/zero >/tmp/large
      for node in 0 1; do ${step} -r $node sh -c '"$@"; true' sh ${greedy}; echo $?; done
      ${step} ${python(`${churn}; ${map('/home/large')}; m.close()`)}; echo $?
      ${step} ${python(`${map('/tmp/large')}; time.sleep(0.5)`)}; echo $?
      ${step} ${python('data = b"x" * (50 << 20); [subprocess.run("true") for _ in range(300)]')}; echo $?
      sacct -nP -o State -j $SLURM_JOB_ID | tail -5; rm /home/large`,
    );
    expect(await completed(id)).toBe(
      `1\n1\n0\n0\n0\n${'OUT_OF_MEMORY\n'.repeat(2)}${'COMPLETED\n'.repeat(3)}`,
    );
  });

  test('a job that a step submits inherits the user’s SLURM_ variables, and none of that job or step', async () => {
    const { stdout } = await bash(`export SLURM_MINE=kept show='env | grep ^SLURM | cut -d = -f 1 | sort'
      sbatch -QW -o direct.names --wrap "$show"
      sbatch -QW -a 1 --ntasks-per-node=1 -c 1 -m block -A a -d singleton --mem-per-cpu=50 -o /dev/null --wrap 'srun sbatch -QW -o nested.names --wrap "$show"'
      diff direct.names nested.names; grep MINE nested.names`);
    expect(stdout).toBe('SLURM_MINE\n');
  });

  test('srun passes on a prompt at once, keeps the order of one pipe, and waits for a task’s filter', async () => {
    const id = await submit(
      '-n 2 -N 1',
      `srun -n 1 sh -c 'printf ask; until [ -e /tmp/asked ]; do sleep 0.1; done' | { head -c 3; echo; touch /tmp/asked; }
      srun -n 1 sh -c 'echo 1; echo 2 >&2; echo 3' 2>&1 | xargs
      for tasks in 1 2; do srun -n $tasks bash -c 'exec > >(sleep 0.1; cat); echo late' | xargs; done`,
    );
    expect(await completed(id)).toBe('ask\n1 2 3\nlate\nlate late\n');
  });

  test('a step whose output cannot be opened fails, and leaves its CPUs at once', async () => {
    const id = await submit(
      '-n 1',
      'srun -o /none/x touch ran 2>&1 | head -1; sacct -nP -o State -j $SLURM_JOB_ID | tail -1; [ ! -e ran ]',
    );
    expect(await completed(id)).toBe('srun: error: cannot open /none/x: No such file or directory\nFAILED\n');
  });

  test('a step of one task takes only the input that it reads', async () => {
    const id = await submit('-n 1', 'seq 3 | while read -r line; do srun echo $line; done');
    expect(await completed(id)).toBe('1\n2\n3\n');
  });

  test('a job and its steps get the soft limits of sbatch and srun, as --propagate chooses', async () => {
    const { stdout } = await bash(`ulimit -Ss 32768 -Sn 700; export show='echo $(ulimit -s) $(ulimit -n)'
      printf '#!/bin/bash\neval "$show"; ulimit -Ss unlimited; srun bash -c "$show"; env | grep -c RLIMIT' >limits.sh
      sbatch -QW -N 2 --export=show -o limits.out limits.sh; cat limits.out
      sbatch -QW --propagate=STACK -o limits.out limits.sh; head -1 limits.out`);
    expect(stdout).toMatch(/^32768 700\n(unlimited 700\n){2}0\n32768 (?!700)\d+\n$/);
  });

  test('an allocation finds its node by its own host name, and its start in SLURM_TIME_FORMAT', async () => {
    const script = `host=$(scontrol show hostnames); scontrol show node $host | grep -c CPUTot; sinfo -h -n $host -o %D
      SLURM_TIME_FORMAT=%s squeue -h -w $host -o %S | grep -cx $SLURM_JOB_START_TIME`;
    expect(await bash(`salloc -Q sh -c '${script}'`)).toEqual({ code: 0, stdout: '1\n1\n1\n', stderr: '' });
  });

  test('the step server ends with the script, so that the job does not wait for it', async () => {
    const id = await submit(
      '-n 1',
      'server=$(pgrep -x drvs-job) || exit; (while kill -0 $server 2>/dev/null; do :; done; echo gone) &',
    );
    expect(await completed(id)).toBe('gone\n');
  });

  test('srun --pty gives a terminal', async () => {
    expect(await stack.drvs('run', 'lab', 'timeout', '200', 'python3', '-c', TYPIST)).toEqual(
      succeeded('4\n'),
    );
    await untilEmpty();
  });

  test('an srun that is interrupted while it waits leaves the queue', async () => {
    const script =
      'srun -H true 2>said & until [ -s said ]; do sleep 0.1; done; kill $!; while squeue -h | grep -q .; do sleep 0.3; done; cat said';
    expect((await bash(script)).stdout).toMatch(/^srun: job \d+ queued and waiting for resources\n$/);
  });

  testWith('openmpi')(
    'a program behind a wrapper has all ranks, and does not wait for one that has ended',
    async () => {
      execFileSync('/usr/bin/mpicc', ['-o', `${home}/squares`, `${ROOT}/test/support/mpi-squares.c`]);
      const id = await submit(
        '-N 2 -n 3',
        `srun sh -c './squares 1 10; ./squares 1 10' | grep -v numbers
      srun -n 2 sh -c '[ $SLURM_PROCID = 1 ] || exec ./squares 1 10'; echo $?`,
      );
      expect(await completed(id)).toMatch(
        /^(running on 3 ranks\n){2}srun: error: task 1 has ended, and other tasks wait for it in MPI.*\n.*\n137\n$/,
      );
    },
  );

  test('a step serves PMI, has Slurm’s variables, and ends as --wait says', async () => {
    writeFileSync(`${home}/pmi.sh`, PMI_CLIENT);
    const id = await submit(
      '-N 2 --ntasks-per-node=2 -t 10',
      `srun bash pmi.sh | sort
      srun sh -c 'echo $SLURM_GTIDS $((SLURM_TASK_PID - $$)) $((SLURM_JOB_END_TIME - SLURM_JOB_START_TIME))' | sort -u
      [ $(srun -n 1 -N 1 -r 1 printenv SLURM_LAUNCH_NODE_IPADDR) = $(hostname -i) ] || echo other address
      srun --wait=1 sh -c '[ $SLURM_PROCID = 0 ] || exec sleep 3000' 2>/dev/null; echo $?`,
    );
    const ranks = [0, 1, 2, 3].map((rank) => `${rank}/4 (vector,(0,2,2)) of${(rank + 1) % 4}\n`);
    expect(await completed(id)).toBe(`${ranks.join('')}0,1 0 600\n2,3 0 600\n137\n`);
  });

  labTestWith('java')('the JVM sizes itself for its rank, and says nothing about it', async () => {
    const id = await submit(
      '-N 1 -n 2 --mem=600',
      `srun -c 1 java -Xlog:gc+init -version 2>&1 | grep -oE 'Picked up|[0-9]+ available|Memory: .*' | sort -u`,
    );
    expect(await completed(id)).toBe('1 available\nMemory: 300M\n');
  });

  test('the output of a requeued job’s step starts afresh, and the earlier run’s stays', async () => {
    const id = await submit(
      '-n 1',
      `for step in 1 2; do srun -o step.txt echo run $SLURM_RESTART_COUNT step $step; done
      [ -n "$SLURM_RESTART_COUNT" ] || { scontrol requeue $SLURM_JOB_ID; sleep 3000; }`,
    );
    await completed(id);
    expect(await bash('cat step.txt .step.txt.*')).toEqual(succeeded('run 1 step 2\nrun step 2\n'));
  });

  labTestWith('openmpi')('the ranks of mpirun share the threads, unless the user sets them', async () => {
    const id = await submit(
      '-N 2 --ntasks-per-node=2',
      `cp /usr/bin/nproc threads; mkdir -p tools; cp threads tools/count
      nproc; mpirun threads | xargs; mpirun --path /home/tools -n 1 count; OMP_NUM_THREADS=3 mpirun -n 2 nproc | xargs`,
    );
    expect(await completed(id)).toBe('2\n1 1 1 1\n2\n3 3\n');
    expect(await bash('mpirun nproc | xargs')).toEqual(succeeded('1 1 1 1 1 1\n'));
  });

  labTestWith('openmpi')(
    'an MPI program has all the job’s ranks, however it is started',
    async () => {
      execFileSync('/usr/bin/mpicc', ['-o', `${home}/squares`, `${ROOT}/test/support/mpi-squares.c`]);
      const id = await submit(
        '-N 2 -n 3',
        'for start in "srun --mpi=pmix" "srun -l" mpirun; do $start ./squares 1 10; done',
      );
      const result = 'running on 3 ranks\nnumbers 10 sum 285\n';
      const withoutTimes = (text) => text.replace(/ seconds.*/g, '');
      expect(withoutTimes(await completed(id))).toBe(result + result.replace(/^(?=.)/gm, '0: ') + result);
      expect(withoutTimes((await bash('srun -Q -N 2 -n 3 --mpi=pmi2 ./squares 1 10 2>&1')).stdout)).toBe(
        result,
      );
    },
    SLOW_MS,
  );
}
