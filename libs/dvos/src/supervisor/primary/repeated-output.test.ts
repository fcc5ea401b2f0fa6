import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { OutputLog } from '../../processes/output-log.js';
import { encodeFrame, Frame, PROTOCOL_VERSION, words } from '../init/frames.js';
import { adopt, joinHandlers } from './adoption.js';
import { LiveState, Task } from './task.js';
import { TaskStreams } from './task-streams.js';

let path: string;
let task: Task;

const deps = () => ({ table: { saveLater() {} } });
const handlersOf = (each) => ({ ...joinHandlers(deps, each), printed() {}, recordChanged() {}, exit() {} });
const send = (type, argument, body?) => task.session.receive(encodeFrame(type, argument, body));
const print = (text, stream = 1) => send(Frame.data, stream, Buffer.from(text));

/** @param acknowledged the bytes of output that the init no longer keeps */
function connect(acknowledged, epoch = 0) {
  task.session.attach(() => {});
  send(Frame.hello, PROTOCOL_VERSION, words(epoch, 0, 0, acknowledged));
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
  const pieces = await task.readOutput(0);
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

test('lost text that differs becomes standard error, also after a second loss', async () => {
  await resume(4);
  print('warning\n', 2);
  print('2\n3');
  print('4\n5\n');
  expect(await logged()).toEqual([
    '0\n1\n2\n34\n5\n',
    expect.stringMatching(/^warning\n3\ndrvs: the last 2 bytes of stdout are from a lost run.*\n$/),
  ]);
  await resume(4);
  print('2\n34\n6\n');
  expect(await logged()).toEqual([
    '0\n1\n2\n34\n6\n',
    expect.stringMatching(/^warning\n3\ndrvs: .*\n5\ndrvs: the last 2 bytes of stdout .*\n$/),
  ]);
});

test('lost text that a task has not repeated by its end becomes standard error', async () => {
  await resume(4);
  print('2\n');
  send(Frame.exit, 0);
  expect(await logged()).toEqual([
    '0\n1\n2\n',
    expect.stringMatching(
      /^3warning\n3\ndrvs: the last 3 bytes of stdout .*\ndrvs: the last 8 bytes of stderr .*\n$/,
    ),
  ]);
});

test('an attached client that has received superseded text gets an error in place of exit code 0', async () => {
  const streams = new TaskStreams({
    signal: new AbortController().signal,
    table: { alive: () => [], known: () => task, find() {} },
    tasks: { diagnosed: () => task.record.ending },
  });
  const read = (attached) => streams.output({ pid: 1, offset: 0, attached }, { chunk() {} });
  await resume(4);
  print('other\n');
  task.record.ending = { exitCode: 0 };
  await expect(read(true)).rejects.toThrow('includes text of a lost run');
  expect(await read(false)).toMatchObject({ lost: 0, exit: { exitCode: 0 } });
});

test('a restart supersedes all, and an attached client has a mix only if the lost run has printed to stdout', async () => {
  await task.log.flush();
  task = new Task({ pid: 2, ppid: 0 }, new OutputLog({ path, guard: (work) => work() }, 2), handlersOf);
  function restart() {
    task.renewSession();
    task.supersedeOutput({ stdout: 0, stderr: 0 });
    connect(0);
  }
  connect(0);
  print('working\n', 2);
  restart();
  print('1\n');
  expect(await task.hasSupersededStdout()).toBe(false);
  restart();
  print('1\n2\n');
  expect(await task.hasSupersededStdout()).toBe(true);
  expect(await logged()).toEqual(['1\n2\n', expect.stringMatching(/^working\ndrvs: .*\n1\ndrvs: .*\n$/)]);
  expect(task.supersededRanges).toHaveLength(1);
});

test('a checkpoint of release 0.5.0 gives the output of one run, also after a hold and a second loss', async () => {
  task.record.checkpoints.last = {};
  task = new Task(task.record, task.log, handlersOf);
  task.renewSession();
  task.notice('held');
  expect(await task.expectRepeat(undefined)).toBe(false);
  connect(2);
  print('1\n2\n');
  expect(await logged()).toEqual([
    '0\n1\n2\n',
    expect.stringMatching(/^1\n2\n3warning\n3\ndrvs: held\ndrvs: the task repeats.*\n$/),
  ]);
  await resume(2);
  print('1\n2\n33\n');
  expect((await logged())[0]).toBe('0\n1\n2\n33\n');
});

test('a checkpoint that release 0.5.0 has begun to resume gives the output of one run', async () => {
  task.record.checkpoints.last = {};
  task.renewSession();
  task = new Task(task.record, task.log, handlersOf);
  task.renewSession();
  connect(4);
  print('2\n33\n');
  expect((await logged())[0]).toBe('0\n1\n2\n33\n');
});

test('a reader gets only stored text of a task that can run again', async () => {
  expect(task.log.storedEnd).toBe(0);
  expect(await task.readOutput(0)).not.toEqual([]);
  expect(task.log.storedEnd).toBe(task.log.end);
});

test('a handover during the repeat supersedes the text that has not been repeated yet', async () => {
  await resume(4);
  print('2\n');
  task = new Task(task.record, task.log, handlersOf, LiveState.parse(task.save()));
  connect(6, task.session.save().link.epoch);
  print('33\n4\n');
  expect(await logged()).toEqual([
    '0\n1\n2\n33\n4\n',
    expect.stringMatching(/^3warning\n3\ndrvs: the task repeats the work of a lost run.*\n$/),
  ]);
});

test('a task resumes again, and its output appears once, after the primary has crashed during the repeat', async () => {
  await resume(4);
  print('2\n');
  task = new Task(task.record, task.log, handlersOf);
  const lost = [];
  adopt({ tasks: { lose: (each) => lost.push(each) } }, task);
  expect(lost).toEqual([task]);
  await resume(4);
  print('2\n33\n4\n');
  expect(await logged()).toEqual(['0\n1\n2\n33\n4\n', 'warning\n']);
});
