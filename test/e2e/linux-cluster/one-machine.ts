// A linux DRVM over three nodes, used as one machine.
import { expect, jest, test } from '@jest/globals';
import { labTestWith } from '../../support/lab.js';
import { testWith } from '../../support/requirements.js';
import { SLOW_MS, sh, succeeded, untilNoTasks } from './lab.js';

jest.setTimeout(SLOW_MS);

export function oneMachineTests() {
  test('`on` runs a command on another node as if it were local', async () => {
    const script = `mkdir -p sub; cd sub; export X=x
      echo input | on node2 sh -c 'cat; echo $X $PWD; nodes -c; on node3 nodes -c; echo error >&2; exit 3' || echo $?
      on node9 true || echo $?`;
    expect(await sh(script)).toEqual({
      code: 0,
      stdout: 'input\nx /home/sub\nnode2\nnode3\n3\n125\n',
      stderr: 'error\non: the DRVM has no node named node9\nhint: Its nodes are node1, node2, node3.\n',
    });
  });

  test('`nodes` and `tasks` show the whole DRVM, and `tasks kill` reaches another node', async () => {
    // The shell names the signal only if it is already waiting, so that message is dropped.
    const script = `nodes | awk '{ print $1, $2, $3, $4 }'
      on node3 sh -c 'touch /home/started; exec sleep 10000' & until test -e started; do sleep 0.1; done
      set -- $(tasks | awk '$3 == "node3"'); test task-$2 = $(cat /proc/sys/kernel/hostname)
      tasks kill -USR1 $1; wait $! 2>/dev/null || echo $?`;
    const nodes = ['node1', 'node2', 'node3'].map((node) => `${node} ready 0.4 1\n`).join('');
    expect(await sh(script)).toEqual(succeeded(`NODE STATE CPUS SLOTS\n${nodes}138\n`));
  });

  test('a task that `on` started is hung up when its caller ends', async () => {
    const script = `on node2 sh -c 'exec 2>/dev/null; trap "touch hung-up; exit" HUP; touch ready; while :; do sleep 0.1; done' &
      until test -e ready; do sleep 0.1; done`;
    expect((await sh(script)).code).toBe(0);
    await untilNoTasks();
    expect(await sh('ls hung-up')).toEqual(succeeded('hung-up\n'));
  });

  testWith('parallel')(
    'GNU parallel runs in its caller’s task, and its clean-up keeps the inputs',
    async () => {
      const script =
        'echo a >input.a; parallel --trc {}.out --cleanup cp {} /tmp/copy ::: input.a; cat input.a /tmp/copy';
      expect((await sh(script)).stdout).toBe('a\na\n');
    },
  );

  labTestWith('parallel')(
    'GNU parallel uses every node when it is given their list',
    async () => {
      // No job ends before all three run.
      const job = 'touch job.{}; until test -e job.1 -a -e job.2 -a -e job.3; do sleep 0.1; done; nodes -c';
      const { code, stdout } = await sh(`parallel --slf /etc/drvs/sshloginfile '${job}' ::: 1 2 3 | sort`);
      expect({ code, stdout }).toEqual({ code: 0, stdout: 'node1\nnode2\nnode3\n' });
    },
    SLOW_MS,
  );
}
