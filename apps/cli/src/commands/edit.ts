import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import type { Command } from 'commander';
import { Failure, usage } from '../failure.js';
import type { Shell } from '../shell.js';
import { parsePlace } from './copy.js';

export function registerEdit(program: Command, shell: Shell): void {
  program
    .command('edit')
    .description(
      'edit a text file of a DRVM in $VISUAL or $EDITOR, and save it unless it has changed meanwhile',
    )
    .argument('<place>', 'DRVM:/path')
    .action(async (place: string) => {
      const { drvm, path } = parsePlace(place);
      if (drvm === null) throw usage(`${place} is not in a DRVM`, 'Write DRVM:/path.');
      const { text, version } = await shell.api.get('/drvms/{drvm}/files/text', { drvm, query: { path } });
      if (version === null) {
        throw new Failure('InvalidInput', `${path} is a link, is not UTF-8 text, or is larger than 256 KiB`, {
          hint: 'Copy it with `drvs cp`, and edit the copy.',
        });
      }
      const folder = mkdtempSync(join(tmpdir(), 'drvs-edit-'));
      const copy = join(folder, posix.basename(path));
      writeFileSync(copy, text);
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
      rmSync(folder, { recursive: true });
      shell.result({ path, isSaved }, () => (isSaved ? `saved ${path}\n` : 'no changes\n'));
    });
}

/** The variable may have arguments, as in `code --wait`. */
async function runEditor({ env, interrupts }: Shell, file: string): Promise<void> {
  const editor = env.VISUAL || env.EDITOR || 'vi';
  // Ctrl-C belongs to the editor.
  using _ = interrupts.take(() => undefined);
  const [code] = await once(spawn('sh', ['-c', `${editor} "$1"`, 'sh', file], { stdio: 'inherit' }), 'exit');
  if (code !== 0) throw new Error(`the editor (${editor}) failed`);
}
