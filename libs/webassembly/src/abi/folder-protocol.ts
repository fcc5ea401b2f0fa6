/**
 * What VFS, on the primary, asks of the containers about the folders of their hosts. Both sides speak by posts; each request names all that
 * it is about, so that it can be made again.
 */
import { valueOr } from '@drvs/contracts';
import type { Message } from '@drvs/drvmm-core';
import { z } from 'zod';

/** Data: a FolderRequest. The names in a directory, from one on. */
export const FOLDER_LIST = 0x410;
/** Data: a FolderRequest. Bytes of a file. */
export const FOLDER_READ = 0x411;
/** Words [REQUEST] and [STATUS]; data: a FolderPage, or the bytes. */
export const FOLDER_REPLY = 0x510;
/** Data: the names of all folders that this container has. */
export const FOLDER_ANNOUNCE = 0x5f1;

export const REQUEST = 2;
export const STATUS = 3;

export const FolderRequest = z.object({
  folder: z.string(),
  /** From the folder down. */
  path: z.array(z.string()),
  /** Of LIST: the name after which it goes on. */
  after: z.string().default(''),
  /** Of READ: which file it was that was opened. */
  inode: z.number().default(0),
  offset: z.int().min(0).default(0),
  length: z.int().min(0).default(0),
});
export type FolderRequest = z.input<typeof FolderRequest>;

export const FolderEntry = z.object({
  name: z.string(),
  /** FILE_REGULAR, FILE_DIRECTORY or FILE_SYMLINK: nothing else is shown. */
  kind: z.int(),
  inode: z.number(),
  size: z.number(),
  mode: z.int(),
  modifiedMs: z.number(),
  /** Of links. */
  target: z.string().default(''),
});
export type FolderEntry = z.output<typeof FolderEntry>;

export const FolderPage = z.object({ entries: z.array(FolderEntry), isLast: z.boolean() });
export type FolderPage = z.output<typeof FolderPage>;

export const FolderNames = z.array(z.string());

/** @returns undefined when the data is not what it should be. */
export function parseAs<T extends z.ZodType>(schema: T, data: Uint8Array): z.output<T> | undefined {
  return valueOr(() => schema.parse(JSON.parse(Buffer.from(data).toString('utf8'))), undefined);
}

export function putFolderRequest(to: Message, kind: number, request: number): void {
  to.clear();
  to.type = kind;
  to.words[REQUEST] = request;
}

export function putFolderReply(to: Message, request: number, status: number): void {
  putFolderRequest(to, FOLDER_REPLY, request);
  to.words[STATUS] = status;
}
