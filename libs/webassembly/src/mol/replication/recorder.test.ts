import { type Endpoint, INTERRUPT_MESSAGE, type IpcKernel, Message, VFS } from '@drvs/drvmm-core';
import { expect, it } from '@jest/globals';
import type { Storage } from '../../storage/storage.js';
import { CallLedger } from '../process-replication/call-ledger.js';
import { Recorder } from './recorder.js';
import { ReplyCache } from './reply-cache.js';

it('lets the primary do a thing at the very time at which followers are to do it, however long it takes', () => {
  const recorder = new Recorder({
    ipc: {} as IpcKernel,
    calls: new CallLedger(),
    replies: () => new ReplyCache(),
    sent: () => 0,
    isRecalling: () => false,
    released: () => 0,
    repliesEarly: () => false,
    flushSoon() {},
    rowsChanged() {},
  });
  const times: number[] = [];
  const showProc = () => {
    times.push(recorder.now());
    for (const until = Date.now() + 3; Date.now() < until;);
    times.push(recorder.now());
  };
  const { vfs } = recorder.watch({ vfs: { showProc }, tty: {}, ds: {} } as unknown as Storage);
  recorder.isOn = true;
  vfs.showProc({} as Parameters<typeof vfs.showProc>[0]);
  const [entry] = recorder.takeEntries();
  expect(entry).toMatchObject({ kind: 'control', method: 'showProc', isDone: true, at: times[0] });
  expect(times[1]).toBe(times[0]);
});

it('holds a reply back until followers have what led to it, and no longer', () => {
  const replied: number[] = [];
  const ipc = {
    sequenceOf: () => 1,
    reply: (_server: Endpoint, _caller: Endpoint, { type }: Message) => replied.push(type),
  } as unknown as IpcKernel;
  const host = {
    ipc,
    calls: new CallLedger(),
    replies: () => new ReplyCache(),
    sent: () => 4,
    isRecalling: () => false,
    released: () => 4,
    repliesEarly: () => false,
    flushSoon() {},
    rowsChanged() {},
  };
  const recorder = new Recorder(host);
  recorder.isOn = true;
  const caller = 100 as Endpoint;
  const [request, reply] = [new Message(), new Message()];
  request.words[0] = caller;
  const server = { endpoint: VFS, onMessage: () => recorder.reply(VFS, caller, reply) };

  reply.type = 1;
  recorder.serve(server, request, new Uint8Array(0));
  recorder.takeEntries();
  host.sent = () => 5;
  expect(replied).toEqual([]);
  host.released = () => 5;
  recorder.release(5);
  expect(replied).toEqual([1]);

  reply.type = 2;
  recorder.reply(VFS, caller, reply);
  expect(replied).toEqual([1, 2]);

  // Of a call that followers were spared they get the reply, and not the interrupt that led to it.
  recorder.serve({ endpoint: VFS, onMessage: () => recorder.spare() }, request, new Uint8Array(0));
  request.type = INTERRUPT_MESSAGE;
  recorder.serve(server, request, new Uint8Array(0));
  expect(recorder.takeEntries().map(({ kind }) => kind)).toEqual(['answered']);
});
