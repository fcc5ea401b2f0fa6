import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { DrvsError, msg, type TextFileView } from '@drvs/contracts';
import { KeyedQueue } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import type { Actor } from '../../platform/access/actor.js';
import { MAX_EDITED_BYTES, type SaveText } from './file-requests.js';
import { FilesService } from './files.service.js';

/** Shows files as text, and saves edits unless the file has changed meanwhile. */
@Injectable()
export class TextFilesService {
  /** By DRVM and path. */
  readonly #saves = new KeyedQueue();

  constructor(private readonly files: FilesService) {}

  async read(actor: Actor, drvm: string, path: string): Promise<TextFileView> {
    const { kind } = await this.files.stat(actor, drvm, path);
    if (kind === 'device' || kind === 'directory')
      throw new DrvsError('InvalidInput', msg`${path} is a ${kind}, not a text file`, { field: 'path' });
    const { bytes, size } = await this.files.readStart(actor, drvm, path);
    const view = textFileOf(path, bytes, size);
    // Saving would replace the link, and leave its target as it is.
    return kind === 'symlink' ? { ...view, version: null } : view;
  }

  /** @throws DrvsError StaleGeneration if the file is no longer that `version` */
  async save(actor: Actor, drvm: string, request: SaveText): Promise<TextFileView> {
    const { id } = await this.files.writable(actor, drvm);
    return this.#saves.run(`${id}${request.path}`, () => this.#save(actor, id, request));
  }

  async #save(actor: Actor, drvm: string, { path, text, version }: SaveText): Promise<TextFileView> {
    const bytes = Buffer.from(text);
    const saved = textFileOf(path, bytes, bytes.length);
    const beforeReplace = async (): Promise<void> => {
      const current = (await this.read(actor, drvm, path)).version;
      // The same text again is a repeated request.
      if (current !== null && (current === version || current === saved.version)) return;
      throw new DrvsError('StaleGeneration', msg`${path} has changed since it was opened`, {
        hint: 'Nothing was saved. Open the file again, and repeat your changes.',
      });
    };
    const upload = { path, parents: false, announcedBytes: bytes.length, beforeReplace };
    await this.files.write(actor, drvm, upload, [bytes], new AbortController().signal);
    return saved;
  }
}

/** Only UTF-8 is editable: it alone is certain to be encoded again to the same bytes. */
function textFileOf(path: string, bytes: Uint8Array, size: number): TextFileView {
  const isTruncated = size > bytes.length;
  const encoding = encodingOf(bytes, isTruncated);
  const isEditable = encoding === 'utf-8' && size <= MAX_EDITED_BYTES;
  return {
    ...{ path, size, encoding, isTruncated },
    text:
      encoding === 'binary'
        ? ''
        : new TextDecoder(encoding, { ignoreBOM: true }).decode(bytes, { stream: isTruncated }),
    version: isEditable ? createHash('sha256').update(bytes).digest('hex') : null,
  };
}

function encodingOf(bytes: Uint8Array, isTruncated: boolean): TextFileView['encoding'] {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le';
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return 'utf-16be';
  if (bytes.includes(0)) return 'binary';
  // The cut may have left up to three bytes of a character.
  const cuts = isTruncated ? [0, 1, 2, 3] : [0];
  return cuts.some((cut) => isUtf8(bytes.subarray(0, bytes.length - cut))) ? 'utf-8' : 'windows-1252';
}
