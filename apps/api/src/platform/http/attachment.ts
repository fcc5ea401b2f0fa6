import { create } from 'content-disposition';

/** Headers that make a browser save a response under `name`, and never display it (RFC 6266). */
export const attachmentHeaders = (name: string, type: string): Record<string, string> => ({
  'content-type': type,
  'content-disposition': create(name.toWellFormed()),
});
