import { writeFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { words } from '../../support/stack.js';
import { SLOW_MS, stack, until } from '../linux-cluster/lab.js';
import { bash, completed, gate, open, submit, untilJob, untilPrinted } from './queue.js';

const FILE = `version: 1
departments:
  fisica:
    drvms:
      lab:
        queue:
          partitions:
            - { name: small, nodes: [node1] }
            - { name: fast, features: [fast] }
`;

export function partitionTests() {
  test(
    'a job stays in its partition through a refused migration, a drain and a save',
    async () => {
      const file = `${stack.data}/partitions.yaml`;
      writeFileSync(file, FILE);
      await stack.json('apply', '-f', file);
      expect((await stack.json('apply', '-f', file)).changes).toEqual([]);
      await stack.json(...words('job qos set lab urgent --priority 5'));
      const twice = await stack.drvs(...words('job partition set lab other --aliases fast'));
      expect(twice.stderr).toContain('fast is listed twice');
      const tag = (change: object) =>
        Promise.all(['node2', 'node3'].map((node) => stack.rest('PATCH', `nodes/${node}/traits`, change)));
      await tag({ add: ['fast'] });
      await until(
        'the queue has the traits',
        async () => (await bash('sinfo -h -p fast -o %N')).stdout === 'node[2-3]\n',
      );

      const id = await submit(
        '-p fast -q urgent --mem=50',
        `echo $SLURM_JOB_PARTITION $SLURM_JOB_QOS; ${gate('fast')}`,
      );
      await untilPrinted(id, 'fast urgent');
      const {
        nodes: [first],
        pids: [pid],
      } = await untilJob(id, { state: 'RUNNING', partition: 'fast' });
      const preview = await stack.rest('GET', `drvms/lab/processes/migration-preview?pids=${pid}&to=node1`);
      expect(preview.body.checks).toContainEqual(
        expect.objectContaining({ code: 'job-excludes', isStop: true }),
      );
      expect((await stack.drvs(...words(`migrate lab ${pid} --to node1`))).stderr).toContain(
        "not in its job's partition",
      );

      const second = first === 'node2' ? 'node3' : 'node2';
      await stack.json('node', 'drain', first);
      await untilJob(id, { state: 'RUNNING', nodes: second, restarts: 0 });
      await stack.json('node', 'drain', second, '--then', 'save');
      await untilJob(id, { reason: 'JobSaved' });
      await stack.json('node', 'restore', second);
      await untilJob(id, { state: 'RUNNING', nodes: second, restarts: 0 });
      open('fast');
      expect(await completed(id)).toBe('fast urgent\n');
      await stack.json('node', 'restore', first);
      await tag({ remove: ['fast'] });
    },
    SLOW_MS,
  );
}
