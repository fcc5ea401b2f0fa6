import { randomUUID } from 'node:crypto';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { MockSlices } from '../../../../test/support/mock-slices.js';
import { TaskPorts } from '../supervisor/network/task-ports.js';

let site: MockSlices;
beforeEach(async () => {
  site = await new MockSlices({ nodes: 2, people: 2 }).open();
});
afterEach(() => site.close());

const instanceOf = (name) => site.parts.table.alive().find(({ record }) => record.application === name);
const launch = (name, more = {}) => site.call(0, 'application.launch', { name, ...more });

test.each([
  ['desktop', 'Xtigervnc'],
  ['rstudio', 'rserver'],
])('%s is refused at once where the image lacks %s, also as a job', async (name, program) => {
  site.missingPrograms.add(program);
  for (const job of [{ cpus: 1 }, undefined])
    await expect(launch(name, { job })).rejects.toThrow(
      `needs the program ${program}, which the DRVM's image lacks`,
    );
  expect(instanceOf(name)).toBeUndefined();
});

test.each(['desktop', 'rstudio'])('%s runs as a job, with the memory that it needs', async (name) => {
  expect(await launch(name, { job: { cpus: 2 } })).toMatchObject({ state: 'ready' });
  const job = site.parts.jobOf(instanceOf(name));
  expect(job).toMatchObject({ state: 'RUNNING', cpus: 2 });
  expect(job.memoryMiB).toBeGreaterThanOrEqual(1_024);
});

test('a desktop accepts only its owner, by its name, its port and a forwarded port', async () => {
  await launch('desktop');
  const { pid, record } = instanceOf('desktop');
  for (const target of [
    { kind: 'application', name: 'desktop' },
    { kind: 'port', port: 61_080 },
    { kind: 'forward', port: 61_080 },
    { kind: 'forward', port: 61_080, pid },
  ]) {
    const open = (person) => site.call(person, 'stream.open', { stream: randomUUID(), target });
    expect(await open(0)).toEqual({ pid });
    await expect(open(1)).rejects.toMatchObject({ code: expect.stringMatching(/^(NotFound|NotAllowed)$/) });
  }

  // With a shared account, no uid tells people apart.
  const ports = new TaskPorts(site.parts.table, () => '');
  for (const choice of [
    { port: 61_080, uid: record.account.uid },
    { port: 61_080, pid },
  ]) {
    expect(ports.tasksFor({ ...choice, user: 'person0' }).map((task) => task.pid)).toEqual([pid]);
    expect(ports.tasksFor({ ...choice, user: 'person1' })).toEqual([]);
  }
});

test("the site's own application of that name replaces a built-in one, also at a reload", async () => {
  const definition = { name: 'rstudio', title: 'R', port: 8_787, command: 'start-rstudio' };
  await launch('rstudio', { definition });
  expect(instanceOf('rstudio').record.siteApplication).toMatchObject({ title: 'R', port: 8_787 });
  await site.exit(instanceOf('rstudio'));
  await expect(site.call(0, 'application.start', { name: 'rstudio', isReload: true })).rejects.toThrow(
    'is not running',
  );
});
