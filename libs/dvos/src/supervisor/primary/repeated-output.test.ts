import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { OutputLog } from '../../processes/output-log.js';
import { encodeFrame, Frame, PROTOCOL_VERSION, words } from '../init/frames.js';
import { joinHandlers } from './adoption.js';
import { Task } from './task.js';

let path: string;
let task: Task;

const deps = () => ({ table: { saveLater() {} } });
const handlersOf = (each) => ({ ...joinHandlers(deps, each), printed() {}, recordChanged() {}, exit() {} });
const send = (type, argument, body?) => task.session.receive(encodeFrame(type, argument, body));
const print = (text, stream = 1) => send(Frame.data, stream, Buffer.from(text));

/** @param acknowledged the bytes of output that the init no longer keeps */
function connect(acknowledged) {
  task.session.attach(() => {});
  send(Frame.hello, PROTOCOL_VERSION, words(0, 0, 0, acknowledged));
}

function checkpoint() {
  task.record.checkpoints.last = { output: task.markOutput() };
}

async function resume(acknowledged) {
  await task.log.flush();
  task.renewSession();
  expect(await task.expectRepeat(task.record.checkpoints.last.output)).toBe(true);
  connect(acknowledged);
}

async function logged() {
  await task.log.flush();
  const pieces = await task.log.read(0);
  const textOf = (name) =>
    Buffer.concat(pieces.filter(({ stream }) => stream === name).map(({ bytes }) => bytes));
  return [String(textOf('stdout')), String(textOf('stderr'))];
}

beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'drvs-repeat-'));
  await mkdir(join(path, 'output'));
  const log = new OutputLog({ path, guard: (work) => work() }, 1);
  task = new Task({ pid: 1, ppid: 0, checkpoints: {} }, log, handlersOf);
  connect(0);
  print('0\n1\n');
  checkpoint();
  print('2\n3');
  print('warning\n', 2);
  print('3\n');
});
afterEach(async () => {
  await task.log.flush();
  await rm(path, { recursive: true });
});

test('repeated output appears once, however it is split and interleaved, and also around a notice', async () => {
  task.notice('held');
  await resume(2);
  for (const [text, stream] of [['1\n2'], ['\n33\n4\n'], ['warn', 2], ['ing\nlast\n', 2]])
    print(text, stream);
  expect(await logged()).toEqual(['0\n1\n2\n33\n4\n', 'warning\ndrvs: held\nlast\n']);
  expect(task.markOutput().received).toBe('0\n1\n2\n33\n4\nwarning\nlast\n'.length);
});

test('output appears once after a second loss, from a checkpoint that was taken during the repeat', async () => {
  await resume(4);
  print('2\n');
  checkpoint();
  print('33\n4\n');
  await resume(6);
  print('warning\n', 2);
  print('33\n4\n5\n');
  expect(await logged()).toEqual(['0\n1\n2\n33\n4\n5\n', 'warning\n']);
});

test('a line that differs follows the lost text whole, after a notice', async () => {
  await resume(4);
  print('warning\n', 2);
  print('2\n3');
  print('4\n5\n');
  expect(await logged()).toEqual([
    '0\n1\n2\n33\n34\n5\n',
    expect.stringMatching(/^warning\ndrvs: the last 3 bytes of stdout are from a lost run.*\n$/),
  ]);
});

test('a task that ends before it has repeated the lost text says which text that is', async () => {
  await resume(4);
  print('2\n33\n');
  send(Frame.exit, 0);
  expect((await logged())[1]).toMatch(/^warning\ndrvs: the last 8 bytes of stderr are from a lost run.*\n$/);
});

test('a primary that takes over during the repeat says that output may appear twice', async () => {
  await resume(4);
  print('2\n');
  task = new Task(task.record, task.log, handlersOf);
  expect((await logged())[1]).toMatch(/^warning\ndrvs: .* may repeat what its lost run printed\n$/);
});
