/** The container of a workbook: a zip archive of XML parts. */

import { msg } from '@drvs/contracts/localizable';
import { Unzip, UnzipInflate } from 'fflate';
import { Parser } from 'saxen';
import { tooLarge } from './sheet.js';

/** Counted as they are unpacked: the sizes that an archive states cannot be trusted. */
const MAX_UNPACKED_BYTES = 8 * 2 ** 20;
/** Deflate expands at most about 1000 times, so one step passes the limit by 1 MiB at most. */
const STEP_BYTES = 1024;

/** The XML parts by their paths, in lower case. @throws InputError FileTooLarge, or Error for a damaged archive */
export function unpackParts(bytes: Uint8Array): Map<string, Uint8Array> {
  const parts = new Map<string, Uint8Array>();
  let unpacked = 0;
  const archive = new Unzip((file) => {
    if (!/\.(xml|rels)$/i.test(file.name)) return;
    const chunks: Uint8Array[] = [];
    file.ondata = (error, chunk, isLast) => {
      if (error) throw error;
      unpacked += chunk.length;
      if (unpacked > MAX_UNPACKED_BYTES)
        throw tooLarge(msg`${MAX_UNPACKED_BYTES / 2 ** 20} MiB when unpacked`);
      chunks.push(chunk);
      if (isLast) parts.set(file.name.toLowerCase(), Buffer.concat(chunks));
    };
    file.start();
  });
  archive.register(UnzipInflate);
  for (let at = 0; at < bytes.length; at += STEP_BYTES)
    archive.push(bytes.subarray(at, at + STEP_BYTES), at + STEP_BYTES >= bytes.length);
  return parts;
}

export type Attributes = Record<string, string | undefined>;

export interface XmlVisitor {
  open?(name: string, attributes: Attributes): void;
  text?(piece: string): void;
  /** @param text what stands between this end tag and the tag before it */
  close?(name: string, text: string): void;
}

const localName = (name: string): string => name.slice(name.indexOf(':') + 1);

/** Names are given without their prefixes. Entities that a document defines are not expanded. */
export function visitXml(part: Uint8Array | undefined, { open, close, text: onText }: XmlVisitor): void {
  if (part === undefined) return;
  let text = '';
  const parser = new Parser();
  parser.on('openTag', (name, attributes, decode) => {
    text = '';
    const named = Object.entries(attributes()).map(([key, value]) => [localName(key), decode(value)]);
    open?.(localName(name), Object.fromEntries(named));
  });
  parser.on('text', (more, decode) => {
    text += decode(more);
    onText?.(decode(more));
  });
  parser.on('cdata', (more) => {
    text += more;
  });
  parser.on('closeTag', (name) => {
    close?.(localName(name), text);
    text = '';
  });
  parser.parse(new TextDecoder('utf-8', { fatal: true }).decode(part));
}
