import { EAGAIN, ENFILE, type Endpoint, EPIPE } from '@drvs/drvmm-core';
import { beforeEach, describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import {
  MAX_ALL_PIPES_BYTES,
  MAX_OPEN_FILES,
  MAX_OWN_OPEN_FILES,
  MAX_PIPE_BYTES,
  MAX_PIPES,
  PIPE_BUF_BYTES,
} from '../../abi/file-limits.js';
import { EBADF, EINVAL, EMFILE, ENOTCAPABLE, ESPIPE, OK } from '../../abi/statuses.js';
import {
  CLOEXEC,
  FD,
  FD_FLAGS,
  FD_NONBLOCK,
  PIPE_CLOSE_AT_EXEC,
  PIPE_FLAGS,
  PIPE_READER,
  PIPE_WRITER,
  POLL_HUNG_UP,
  POLL_NOTHING_YET,
  POLL_READ,
  POLL_READY,
  POLL_WRITE,
  SECOND_FD,
  VFS_CLOEXEC,
  VFS_DUP,
  VFS_DUP2,
  VFS_LSEEK,
  VFS_PIPE,
  VFS_SET_FLAGS,
} from '../../abi/vfs-calls.js';
import { VfsHandover } from './handover.js';
import { Pipe, PipeMemory } from './pipe.js';
import { VfsHarness } from './testing/vfs-harness.js';

describe('the bytes of a pipe', () => {
  it('come out as they went in, whatever the sizes', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.boolean(), fc.nat(MAX_PIPE_BYTES)), { maxLength: 60 }), (steps) => {
        const pipe = new Pipe(new PipeMemory());
        let written = 0;
        let read = 0;
        for (const [isWrite, size] of steps) {
          const bytes = new Uint8Array(size);
          if (isWrite) {
            for (let i = 0; i < size; i++) bytes[i] = (written + i) % 251;
            expect(pipe.room).toBe(MAX_PIPE_BYTES - (written - read));
            written += pipe.write(bytes);
          } else {
            const count = pipe.read(bytes);
            for (let i = 0; i < count; i++) if (bytes[i] !== (read + i) % 251) return false;
            read += count;
          }
        }
        return pipe.length === written - read && pipe.content()[0] === (pipe.length ? read % 251 : undefined);
      }),
      { numRuns: 100 },
    );
  });

  it('have room for an atomic write even when other pipes hold all that pipes may hold', () => {
    const memory = new PipeMemory();
    const full = new Uint8Array(MAX_PIPE_BYTES);
    for (let i = 0; i * (MAX_PIPE_BYTES - PIPE_BUF_BYTES) < MAX_ALL_PIPES_BYTES; i++)
      new Pipe(memory).write(full);
    expect(memory.extraBytes).toBe(MAX_ALL_PIPES_BYTES);
    const pipe = new Pipe(memory);
    expect(pipe.write(full)).toBe(PIPE_BUF_BYTES);
    expect(pipe.room).toBe(0);
    pipe.free();
    expect(memory.extraBytes).toBe(MAX_ALL_PIPES_BYTES);
  });
});

const ONE = 100 as Endpoint;
const OTHER = 101 as Endpoint;

let system: VfsHarness;
let { read, write, close } = new VfsHarness();

function pipe(from = ONE, flags = 0): [reader: number, writer: number] {
  const { type, message } = system.ask(from, VFS_PIPE, { [PIPE_FLAGS]: flags })!;
  expect(type).toBe(OK);
  return [message.words[PIPE_READER]!, message.words[PIPE_WRITER]!];
}

/** A pipe from ONE to OTHER: each has only its own end open. */
function between(): { reader: number; writer: number } {
  const [reader, writer] = pipe();
  system.vfs.control.fork(ONE, OTHER);
  close(ONE, reader);
  close(OTHER, writer);
  return { reader, writer };
}

beforeEach(() => {
  system = new VfsHarness();
  ({ read, write, close } = system);
  system.vfs.control.attach(ONE, { stdinPath: null, directories: [], ttyId: 8 });
});

describe('a pipe between two processes', () => {
  it('carries what one writes to the other, who waits for it', () => {
    const { reader, writer } = between();
    expect(read(OTHER, reader)).toBeUndefined();
    expect(write(ONE, writer, 'first')).toMatchObject({ type: 5 });
    expect(system.replies.get(OTHER)).toMatchObject({ type: 5, text: 'first' });
    write(ONE, writer, 'and ');
    write(ONE, writer, 'more');
    expect(read(OTHER, reader)).toMatchObject({ type: 8, text: 'and more' });
  });

  it('ends when the last writer closes, and not before', () => {
    const { reader, writer } = between();
    const second = system.ask(ONE, VFS_DUP, { [FD]: writer })!.type;
    expect(read(OTHER, reader)).toBeUndefined();
    close(ONE, writer);
    expect(system.replies.get(OTHER)).toBeUndefined();
    write(ONE, second, 'last');
    expect(read(OTHER, reader)).toBeUndefined();
    system.vfs.control.detach(ONE);
    expect(system.replies.get(OTHER)).toMatchObject({ type: 0 });
    expect(system.poll(OTHER, reader, POLL_READ)).toBe(POLL_HUNG_UP);
  });

  it('takes up to PIPE_BUF bytes as one or not at all, and of more what there is room for', () => {
    const { reader, writer } = between();
    const room = PIPE_BUF_BYTES - 1;
    expect(write(ONE, writer, new Uint8Array(MAX_PIPE_BYTES - room))).toMatchObject({
      type: MAX_PIPE_BYTES - room,
    });
    expect(system.poll(ONE, writer, POLL_WRITE)).toBe(POLL_NOTHING_YET);
    expect(write(ONE, writer, new Uint8Array(PIPE_BUF_BYTES + 1))).toMatchObject({ type: room });
    expect(write(ONE, writer, 'atom')).toBeUndefined();
    expect(read(OTHER, reader)).toMatchObject({ type: MAX_PIPE_BYTES });
    expect(system.replies.get(ONE)).toMatchObject({ type: 4 });
    expect(read(OTHER, reader)).toMatchObject({ text: 'atom' });
    expect(system.poll(ONE, writer, POLL_WRITE)).toBe(POLL_READY);
  });

  it('refuses a writer when nobody can read any more, also one who waits', () => {
    const { reader, writer } = between();
    write(ONE, writer, new Uint8Array(MAX_PIPE_BYTES));
    expect(write(ONE, writer, 'too much')).toBeUndefined();
    close(OTHER, reader);
    expect(system.replies.get(ONE)).toMatchObject({ type: EPIPE });
    expect(write(ONE, writer, 'x')).toMatchObject({ type: EPIPE });
  });

  it('says EAGAIN to who does not want to wait', () => {
    const { reader, writer } = between();
    for (const [who, fd] of [
      [ONE, writer],
      [OTHER, reader],
    ] as const) {
      system.ask(who, VFS_SET_FLAGS, { [FD]: fd, [FD_FLAGS]: FD_NONBLOCK });
    }
    expect(read(OTHER, reader)).toMatchObject({ type: EAGAIN });
    expect(system.poll(OTHER, reader, POLL_READ)).toBe(POLL_NOTHING_YET);
    write(ONE, writer, new Uint8Array(MAX_PIPE_BYTES));
    expect(write(ONE, writer, 'x')).toMatchObject({ type: EAGAIN });
  });

  it('has a direction, and no position', () => {
    const [reader, writer] = pipe();
    expect(write(ONE, reader, 'x')).toMatchObject({ type: ENOTCAPABLE });
    expect(read(ONE, writer)).toMatchObject({ type: ENOTCAPABLE });
    expect([ENOTCAPABLE, ESPIPE]).toContain(system.ask(ONE, VFS_LSEEK, { [FD]: reader })!.type);
  });

  it('forgets a reader who waits no longer, and loses nothing', () => {
    const { reader, writer } = between();
    read(OTHER, reader);
    system.vfs.onCancelled(OTHER);
    write(ONE, writer, 'kept');
    expect(system.replies.get(OTHER)).toBeUndefined();
    expect(read(OTHER, reader)).toMatchObject({ text: 'kept' });
  });

  it('survives a switchover, with its bytes and its waiters', () => {
    const { reader, writer } = between();
    const [full, filling] = pipe();
    write(ONE, filling, 'on its way');
    expect(read(OTHER, reader)).toBeUndefined();
    system.vfs.control.putBackWaiting();
    expect(system.givenBack).toHaveLength(1);
    system.move(VfsHandover.parse(JSON.parse(JSON.stringify(system.vfs.control.handover()))));
    write(ONE, writer, 'hello');
    expect(system.replies.get(OTHER)).toMatchObject({ text: 'hello' });
    expect(read(ONE, full)).toMatchObject({ text: 'on its way' });
    close(ONE, writer);
    expect(read(OTHER, reader)).toMatchObject({ type: 0 });
  });

  it('cannot be made without end', () => {
    let made = 0;
    for (let process = 0; made < MAX_PIPES; process++) {
      const endpoint = (200 + process) as Endpoint;
      system.vfs.control.attach(endpoint, { stdinPath: null, directories: [], ttyId: 8 });
      let type = OK as number;
      while (type === OK) {
        ({ type } = system.ask(endpoint, VFS_PIPE, {})!);
        if (type === OK) made++;
      }
      expect(type).toBe(made < MAX_PIPES ? EMFILE : ENFILE);
    }
    system.vfs.control.detach(200 as Endpoint);
    pipe();
  });
});

describe('copies of descriptors', () => {
  it('take the lowest free number from the one that is asked for', () => {
    const [reader] = pipe();
    const dup = (min: number) => system.ask(ONE, VFS_DUP, { [FD]: reader, [SECOND_FD]: min })!.type;
    expect([dup(0), dup(10), dup(10), dup(7)]).toEqual([5, 10, 11, 7]);
    expect([dup(-1), dup(MAX_OPEN_FILES)]).toEqual([EINVAL, EINVAL]);
  });

  it('take the place of another file with dup2, and of themselves', () => {
    const [reader, writer] = pipe();
    const dup2 = (fd: number, to: number) => system.ask(ONE, VFS_DUP2, { [FD]: fd, [SECOND_FD]: to })!.type;
    expect([dup2(writer, 1), dup2(writer, writer), dup2(writer, MAX_OPEN_FILES), dup2(99, 1)]).toEqual([
      1,
      writer,
      EBADF,
      EBADF,
    ]);
    close(ONE, writer);
    write(ONE, 1, 'to the pipe');
    expect(read(ONE, reader)).toMatchObject({ text: 'to the pipe' });
  });

  it('are bounded for all processes together, also at the next primary, and a modest process still gets its own', () => {
    const dup = (from: Endpoint) => system.ask(from, VFS_DUP, { [FD]: 1 })!.type;
    const modest = 999 as Endpoint;
    const { control } = system.vfs;
    control.fork(ONE, modest);
    while (dup(ONE) >= 0);
    expect(() => {
      for (let child = 1000; child < 1200; child++) control.fork(ONE, child as Endpoint);
    }).toThrow(/no room for 1024 more open files/);
    expect(control.inherit(ONE, 2000 as Endpoint, null)).toBe(EAGAIN);
    system.move(control.handover());
    const greedy = 998 as Endpoint;
    system.vfs.control.fork(modest, greedy);
    while (dup(greedy) >= 0);
    while (dup(modest) >= 0);
    expect(system.vfs.state.processes.get(modest)!.count).toBe(MAX_OWN_OPEN_FILES);
    system.vfs.control.detach(greedy);
    expect(dup(modest)).toBe(MAX_OWN_OPEN_FILES);
  });

  it('stay open at exec, also those of a descriptor that does not', () => {
    const [reader] = pipe(ONE, PIPE_CLOSE_AT_EXEC);
    const cloexec = (fd: number, value: number) =>
      system.ask(ONE, VFS_CLOEXEC, { [FD]: fd, [CLOEXEC]: value })!.type;
    const copy = system.ask(ONE, VFS_DUP, { [FD]: reader })!.type;
    expect([cloexec(reader, -1), cloexec(copy, -1)]).toEqual([1, 0]);
    expect([cloexec(reader, 0), cloexec(reader, -1), cloexec(reader, 2)]).toEqual([1, 0, EINVAL]);
  });
});
