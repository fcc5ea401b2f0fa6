import { createWriteStream, renameSync, rmSync, statSync } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { sinkOf } from '../attach/output-sink.js';
import { draftBeside, explainingBreak } from './download.js';
import { drvmPaths, localPaths } from './path-rules.js';
import type { Transfer } from './transfer.js';

/** Saves a directory of the DRVM as a ZIP archive, which appears only when it is whole. */
export async function copyArchive(transfer: Transfer, path: string, target: string): Promise<void> {
  const { api, drvm, signal } = transfer;
  const open = (check?: boolean, silenceMs?: number) =>
    api.open('get', '/drvms/{drvm}/files/archive', { drvm, query: { path, check }, signal, silenceMs });
  const response = explainingBreak(await open(), path, (_, silenceMs) => open(true, silenceMs));
  if (target === '-') {
    const sink = sinkOf(transfer.shell);
    for await (const chunk of response) await sink.write('stdout', chunk);
    return;
  }
  const existing = statSync(target, { throwIfNoEntry: false });
  const name = localPaths.usableName(`${drvmPaths.nameOf(path) ?? 'files'}.zip`);
  const local = existing?.isDirectory() ? transfer.names.claim(target, name) : target;
  const isDevice = existing?.isCharacterDevice() || existing?.isFIFO() || /^\/dev\/(std|fd\/)/.test(target);
  const draft = draftBeside(local);
  const file = isDevice ? createWriteStream(local, { flags: 'a' }) : createWriteStream(draft);
  try {
    await pipeline(response, file);
    if (!isDevice) renameSync(draft, local);
  } catch (error) {
    rmSync(draft, { force: true });
    throw error;
  }
  transfer.copied(file.bytesWritten);
}
