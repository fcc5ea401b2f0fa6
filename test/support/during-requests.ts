import { setTimeout as delay } from 'node:timers/promises';
import { expect } from '@jest/globals';
import { putFile } from './drvm-files.js';

/** Runs `work` during one long upload, and while programs are started and files replaced. None of that may fail. */
export async function duringRequests(stack, drvm, work) {
  const done = work();
  let isDone = false;
  const finish = () => {
    isDone = true;
  };
  done.then(finish, finish);
  const repeat = async (request) => {
    for (; !isDone; await delay(20)) await request();
  };
  const startProgram = async () => {
    const { body } = await stack.rest('POST', `drvms/${drvm}/processes`, { program: '/bin/true' });
    expect(body).toEqual({ ...body, pid: expect.any(Number) });
  };
  const runAttached = async (command) =>
    expect(await stack.drvs(command, drvm, '/bin/echo', 'ran')).toMatchObject({
      code: 0,
      stdout: 'ran\n',
      stderr: '',
    });
  async function* pieces() {
    yield Buffer.alloc(2 ** 21);
    await done;
    yield Buffer.alloc(5);
  }
  const upload = async () =>
    expect(JSON.parse(await putFile(stack, drvm, '/home/long', pieces()))).toMatchObject({
      size: 2 ** 21 + 5,
    });
  const outcomes = await Promise.allSettled([
    done,
    upload(),
    repeat(startProgram),
    repeat(() => runAttached('run').then(() => runAttached('console'))),
    repeat(() => putFile(stack, drvm, '/home/short', 'text')),
  ]);
  expect(outcomes.filter(({ status }) => status === 'rejected')).toEqual([]);
}
