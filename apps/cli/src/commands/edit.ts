import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import type { Command } from 'commander';
import { pathResolver } from '../copy/home-paths.js';
import { localPaths } from '../copy/path-rules.js';
import { Failure, usage } from '../failure.js';
import type { Shell } from '../shell.js';
import { parsePlace } from './copy.js';

/** An editor that ends so soon has passed the file to a window that was already open. */
const DETACHED_WITHIN_MS = 1_500;

export function registerEdit(program: Command, shell: Shell): void {
  program
    .command('edit')
    .description(
      'edit a text file of a DRVM in $VISUAL or $EDITOR, and save it unless it has changed meanwhile',
    )
    .argument('<place>', 'DRVM:/path, or DRVM:path in your home there')
    .action(async (place: string) => {
      const { drvm, path: typed } = parsePlace(place);
      if (drvm === null) throw usage(`${place} is not in a DRVM`, 'Write DRVM:/path.');
      const path = await pathResolver(shell.api, drvm)(typed);
      const { text, version } = await shell.api.get('/drvms/{drvm}/files/text', { drvm, query: { path } });
      if (version === null) {
        throw new Failure('InvalidInput', `${path} is a link, is not UTF-8 text, or is larger than 256 KiB`, {
          hint: 'Copy it with `drvs cp`, and edit the copy.',
        });
      }
      const folder = mkdtempSync(join(tmpdir(), 'drvs-edit-'));
      const copy = localPaths.below(folder, localPaths.usableName(plainName(path)));
      writeFileSync(copy, text);
      const startedAtMs = performance.now();
      let isSaved: boolean;
      try {
        await runEditor(shell, copy);
        const edited = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(readFileSync(copy));
        isSaved = edited !== text;
        if (isSaved)
          await shell.api.put('/drvms/{drvm}/files/text', { drvm, body: { path, text: edited, version } });
      } catch (cause) {
        const { name, message } = cause as Error;
        throw new Failure(
          name === 'StaleGeneration' ? name : 'NotSaved',
          `${path} was not saved: ${message}`,
          {
            hint: `Your version is in ${copy}.`,
            cause,
          },
        );
      }
      if (!isSaved && shell.stderr.isTTY && performance.now() - startedAtMs < DETACHED_WITHIN_MS)
        shell.note(
          'drvs: the editor returned at once. Set EDITOR to a command that waits, such as `code --wait`.',
        );
      rmSync(folder, { recursive: true });
      shell.result({ path, isSaved }, () => (isSaved ? `saved ${path}\n` : 'no changes\n'));
    });
}

/** An editor on Windows may be a batch file, as `code` is, which would interpret `%` and `&` in the name. */
function plainName(path: string): string {
  const name = posix.basename(path);
  return localPaths.isWindows ? name.replace(/[^\p{L}\p{N}.-]/gu, '_') : name;
}

/** The variable may have arguments, as in `code --wait`. */
async function runEditor({ env, interrupts }: Shell, file: string): Promise<void> {
  const editor = env.VISUAL || env.EDITOR || (localPaths.isWindows ? 'notepad' : 'vi');
  // Ctrl-C belongs to the editor.
  using _ = interrupts.take(() => undefined);
  const [code] = await once(startEditor(editor, file), 'exit');
  if (code !== 0) throw new Error(`the editor (${editor}) failed`);
}

/** The file's name comes from the DRVM, so it is never part of the text that the shell parses. */
function startEditor(editor: string, file: string): ChildProcess {
  // A path with spaces, such as one below C:\Program Files or /Applications.
  const command = editor.includes(' ') && existsSync(editor) ? `"${editor}"` : editor;
  if (!localPaths.isWindows) return spawn('sh', ['-c', `${command} "$1"`, 'sh', file], { stdio: 'inherit' });
  const env = { ...process.env, DRVS_EDITED_FILE: file };
  return spawn(`${command} "%DRVS_EDITED_FILE%"`, { shell: true, stdio: 'inherit', env });
}
