import { mkdtempDisposableSync, readFileSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { BASE_TASK_SLOTS } from '@drvs/contracts';
import { expect, test } from '@jest/globals';
import { nameServices, nameTasks } from './task-names.js';

test('the name of a service follows its newest task, outlasts the growth of the file, and goes with its route', () => {
  using folder = mkdtempDisposableSync(`${tmpdir()}/drvs-hosts-`);
  const path = `${folder.path}/hosts`;
  const entries = () => readFileSync(path, 'utf8').match(/^198\S+ \S+/gm);
  const [first, second] = [1, 2].map((pid) => ({ pid, slot: pid, service: 'db' }));
  nameTasks(path, [first]);
  nameServices(path, [second, first]);
  nameTasks(path, [{ pid: 3, slot: BASE_TASK_SLOTS }]);
  expect(entries()).toEqual(['198.18.1.1 task-1', '198.18.17.0 task-3', '198.18.1.2 db']);
  const { size } = statSync(path);
  nameServices(path, []);
  expect([entries(), statSync(path).size]).toEqual([['198.18.1.1 task-1', '198.18.17.0 task-3'], size]);
});
