import { posix } from 'node:path';
import type { Command } from 'commander';
import { statInside } from '../api/upload.js';
import { copyIn } from '../copy/copy-in.js';
import { copyOut } from '../copy/copy-out.js';
import { Transfer } from '../copy/transfer.js';
import { EXIT_INTERRUPTED, Exit, Failure, usage } from '../failure.js';
import { formatBytes } from '../quantities.js';
import type { Shell } from '../shell.js';

export type Place = { drvm: string; path: string } | { drvm: null; path: string };

/** `DRVM:/path` is inside; anything else is here. `./a:/b` is here, as with scp. */
export function parsePlace(text: string): Place {
  const match = /^([a-z0-9][a-z0-9~-]*):(.*)$/i.exec(text);
  if (!match) return { drvm: null, path: text };
  if (!match[2]!.startsWith('/')) {
    throw usage(`"${text}" does not name a path inside the DRVM`, `Write ${match[1]}:/${match[2]}.`);
  }
  return { drvm: match[1]!, path: posix.normalize(match[2]!) };
}

export function registerCopy(program: Command, shell: Shell): void {
  program
    .command('cp')
    .description('copy files to or from a DRVM, preserving links, modes and times')
    .argument('<source>', 'FILE, or DRVM:/path')
    .argument('<target>', 'DRVM:/path, or FILE (- for standard output)')
    .option('-r, --recursive', 'copy directories recursively')
    .action(async (sourceText: string, targetText: string, options: { recursive?: boolean }) => {
      const source = parsePlace(sourceText);
      const target = parsePlace(targetText);
      if ((source.drvm === null) === (target.drvm === null)) {
        throw usage(
          source.drvm === null ? 'neither side is in a DRVM' : 'both sides are in a DRVM',
          'One side must be a local path and the other DRVM:/path.',
        );
      }
      if (source.path === '' || target.path === '')
        throw usage('a path is empty', 'Write . for the current directory.');
      const abort = new AbortController();
      const drvm = source.drvm ?? target.drvm!;
      const transfer = new Transfer(shell, shell.api, drvm, options.recursive === true, abort.signal);
      using _ = shell.interrupts.take((_signal, count) =>
        count === 1 ? abort.abort(new Exit(EXIT_INTERRUPTED)) : shell.exit(EXIT_INTERRUPTED),
      );
      try {
        await copy(transfer, source, sourceText, target);
      } catch (error) {
        abort.signal.throwIfAborted();
        throw explained(error);
      } finally {
        transfer.progress.clear();
      }
      transfer.assertComplete();
      if (target.path === '-' && target.drvm === null) return;
      shell.answer(transfer.counts, ({ files, links, bytes }) =>
        files + links === 1 ? '' : `${files} files, ${formatBytes(bytes)}\n`,
      );
    });
}

async function copy(transfer: Transfer, source: Place, sourceText: string, target: Place): Promise<void> {
  if (source.drvm === null) return copyIn(transfer, source.path, target.path);
  const found = await statInside(transfer.api, transfer.drvm, source.path);
  if (found === null) throw new Failure('NotFound', `there is no ${source.path} in ${source.drvm}`);
  return copyOut(transfer, found, sourceText.slice(source.drvm.length + 1), target.path);
}

function explained(cause: unknown): unknown {
  const { syscall, code, message } = cause as NodeJS.ErrnoException;
  if (code === 'NotFound' && /no call named|has no method/.test(message)) {
    return new Failure('StateConflict', 'the DRVM still runs an older version of DRVS', {
      hint: 'Stop and start the DRVM, then copy again.',
      cause,
    });
  }
  if (syscall === undefined && code !== 'ECONNRESET') return cause;
  return new Failure('CopyIncomplete', `the copy stopped: ${message}`, {
    hint: 'Files that were copied are complete. Fix the cause, and copy again.',
    cause,
  });
}
