import { EIO, ENODEV, type Endpoint, Message, SYSTASK } from '@drvs/drvmm-core';
import { beforeEach, expect, it } from '@jest/globals';
import {
  FOLDER_ANNOUNCE,
  FOLDER_LIST,
  FOLDER_READ,
  type FolderPage,
  putFolderReply,
  REQUEST,
} from '../../abi/folder-protocol.js';
import { EROFS, OK } from '../../abi/statuses.js';
import { FD, FILE_REGULAR, RIGHT, RIGHTS, VFS_OPEN } from '../../abi/vfs-calls.js';
import { VfsHarness } from './testing/vfs-harness.js';

const READER = 100 as Endpoint;
const NODE = 1;
const PATH = 'dev/host/node2/docs/text';
let system: VfsHarness;
/** Requests that the node has not replied to yet. */
let asked: { kind: number; request: number; about: Record<string, unknown> }[];

beforeEach(() => {
  system = new VfsHarness();
  asked = [];
  system.port.post = (_to, { type, words }, data) => {
    const about = JSON.parse(Buffer.from(data ?? []).toString()) as Record<string, unknown>;
    asked.push({ kind: type, request: words[REQUEST]!, about });
  };
  system.vfs.control.attach(READER, { stdinPath: null, directories: [{ path: '/', as: '/' }], ttyId: 8 });
  announce('node2/docs');
});

function fromNode(message: Message, data: string): void {
  message.words[0] = SYSTASK(NODE);
  system.vfs.onMessage(message, Buffer.from(data));
}

function announce(...names: string[]): void {
  const message = new Message();
  message.type = FOLDER_ANNOUNCE;
  fromNode(message, JSON.stringify(names));
}

function respond(data: string, status: number = OK): void {
  const message = new Message();
  putFolderReply(message, asked.shift()!.request, status);
  fromNode(message, data);
}

const page = (inode: number): string =>
  JSON.stringify({
    entries: [{ name: 'text', kind: FILE_REGULAR, inode, size: 5, mode: 0o444, modifiedMs: 0, target: '' }],
    isLast: true,
  } satisfies FolderPage);

const open = () => system.ask(READER, VFS_OPEN, { [FD]: 3, [RIGHTS]: RIGHT.FD_READ }, PATH);

it('calls wait for the node to reply, and names serve the next ones for a moment', () => {
  expect(open()).toBeUndefined();
  expect(asked).toMatchObject([{ kind: FOLDER_LIST, about: { folder: 'node2/docs', path: [] } }]);
  respond(page(7));
  const fd = system.replies.get(READER)!.type;
  expect(system.read(READER, fd)).toBeUndefined();
  expect(asked).toMatchObject([{ kind: FOLDER_READ, about: { path: ['text'], inode: 7, offset: 0 } }]);
  respond('hello');
  expect(system.replies.get(READER)!.text).toBe('hello');
  expect(open()!.type).toBe(fd + 1);
  expect(system.write(READER, fd, 'x')!.type).toBe(EROFS);
  // A copy of this VFS that is made now does not know them: neither does it itself from then on.
  system.vfs.control.putBackWaiting();
  expect(open()).toBeUndefined();
});

it('an open file is there at the next primary; it gives EIO while its node is lost, and ENODEV when it is taken away', () => {
  open();
  respond(page(7));
  const fd = system.replies.get(READER)!.type;
  expect(system.read(READER, fd)).toBeUndefined();
  system.vfs.control.putBackWaiting();
  system.move(system.vfs.control.handover());
  // The new primary ignores the reply to the former one, and asks again once the node knows of it.
  const late = asked.splice(0, 1);
  expect(asked).toMatchObject([{ about: { inode: 7 } }]);
  expect(asked[0]!.request).not.toBe(late[0]!.request);
  announce('node2/docs');
  expect(asked).toHaveLength(2);
  expect(asked[1]).toEqual(asked[0]);
  system.vfs.control.nodeLost(NODE);
  expect(system.replies.get(READER)!.type).toBe(EIO);
  expect(system.read(READER, fd)!.type).toBe(EIO);
  // A copy of this VFS that is made now says the same.
  system.move(system.vfs.control.handover());
  expect(system.read(READER, fd)!.type).toBe(EIO);
  announce('node2/docs');
  asked = [];
  expect(system.read(READER, fd)).toBeUndefined();
  respond('hello');
  expect(system.replies.get(READER)!.text).toBe('hello');
  announce();
  expect(system.read(READER, fd)!.type).toBe(ENODEV);
});
