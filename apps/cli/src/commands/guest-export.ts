import { randomUUID } from 'node:crypto';
import { createWriteStream, existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import type { DiskPart } from '@drvs/contracts';
import type { Command } from 'commander';
import { localPaths } from '../copy/path-rules.js';
import { Failure, usage } from '../failure.js';
import { formatBytes } from '../quantities.js';
import type { Shell } from '../shell.js';
import { noteWarnings } from './warnings.js';

const ROUTE = '/drvms/{drvm}/guests/{guest}/exports/{id}';

interface Download {
  part: DiskPart;
  disk?: number;
  path: string;
}

export function registerGuestExport(group: Command, shell: Shell): void {
  group
    .command('export')
    .description(
      "download a guest's disks as FILE, FILE-disk2 and so on, and the firmware of a UEFI guest as FILE.fd",
    )
    .argument('<drvm>')
    .argument('[guest]', 'its name', 'guest1')
    .option('-o, --output <file>', 'a new file (default: DRVM-GUEST.qcow2)')
    .action(async (reference: string, guest: string, options: { output?: string }) => {
      const { id: drvm, name, firmware } = await shell.api.get('/drvms/{drvm}', { drvm: reference });
      const { output = localPaths.usableName(`${name}-${guest}.qcow2`) } = options;
      const files: Download[] = [{ part: 'disk', path: output }];
      if (firmware === 'uefi') files.unshift({ part: 'firmware', path: `${output}.fd` });
      const written = await download(shell, { drvm, guest, id: randomUUID() }, files, output);
      shell.result(written, () =>
        written.map(({ path, bytes }) => `${path}: ${formatBytes(bytes)}\n`).join(''),
      );
    });
}

/** The files get their names only when all are whole. */
async function download(
  shell: Shell,
  copy: { drvm: string; guest: string; id: string },
  known: readonly Download[],
  output: string,
): Promise<{ path: string; bytes: number }[]> {
  const draftOf = (path: string): string => `${path}.${copy.id.slice(0, 8)}.part`;
  const written: { path: string; bytes: number }[] = [];
  const files: Download[] = [];
  const reserve = (file: Download): void => {
    if (existsSync(file.path))
      throw usage(`${file.path} exists`, 'Remove it, or name another file with --output.');
    writeFileSync(draftOf(file.path), '', { flag: 'wx', mode: 0o600 });
    files.push(file);
  };
  try {
    for (const file of known) reserve(file);
    let state = await shell.api.put(ROUTE, copy);
    if (!state.isReady) shell.note('copying the disk in the storage pool');
    while (!state.isReady) state = await shell.api.put(ROUTE, copy);
    noteWarnings(shell, state);
    for (let disk = 2; disk <= (state.disks ?? 1); disk++)
      reserve({ part: 'disk', disk, path: output.replace(/(\.qcow2)?$/, `-disk${disk}$&`) });
    for (const { part, disk, path } of files) {
      if (part === 'firmware' && !state.hasFirmware) {
        shell.note('the guest has not booted with UEFI yet, so it has no firmware file');
        continue;
      }
      const response = await shell.api.open('get', ROUTE, { ...copy, query: { part, disk } });
      const file = createWriteStream(draftOf(path), { flags: 'r+', flush: true });
      await pipeline(response, file);
      written.push({ path, bytes: file.bytesWritten });
    }
    for (const { path } of written) renameSync(draftOf(path), path);
    return written;
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    throw /^E[A-Z_]+$/.test(code)
      ? new Failure('FileUnreadable', `the export was not saved: ${message}`)
      : error;
  } finally {
    for (const { path } of files) rmSync(draftOf(path), { force: true });
  }
}
