import { realpathSync, statSync } from 'node:fs';
import { posix, resolve } from 'node:path';
import { valueOr } from '@drvs/contracts';
import type { Command } from 'commander';
import { statInside } from '../api/upload.js';
import { copyArchive } from '../copy/copy-archive.js';
import { copyIn } from '../copy/copy-in.js';
import { copyOut } from '../copy/copy-out.js';
import { type PathResolver, pathResolver } from '../copy/home-paths.js';
import { drvmPaths, localPaths } from '../copy/path-rules.js';
import { Transfer } from '../copy/transfer.js';
import { bodyOf, EXIT_INTERRUPTED, Exit, Failure, usage } from '../failure.js';
import { formatBytes } from '../quantities.js';
import type { Shell } from '../shell.js';

/** These failures concern one source, so the others are still copied. */
const SOURCE_FAILURES = ['NotFound', 'NotAFile', 'WrongUsage', 'InvalidInput', 'AlreadyExists'];

export type Place = { drvm: string; path: string } | { drvm: null; path: string };

/** `DRVM:/path` and `DRVM:path` are inside; anything else is here. `./a:/b` is here, as with scp, and so is `C:/b` on Windows. */
export function parsePlace(text: string, paths = localPaths): Place {
  const match = /^([a-z0-9][a-z0-9~-]*):(.*)$/i.exec(text);
  if (!match || paths.hasDrive(text)) return { drvm: null, path: text };
  return { drvm: match[1]!, path: posix.normalize(match[2]!) };
}

export function registerCopy(program: Command, shell: Shell): void {
  program
    .command('cp')
    .description('copy files to or from a DRVM, preserving links, modes and times')
    .argument('<source>', 'FILE, DRVM:/path, or DRVM:path in your home there')
    .argument(
      '<target...>',
      'more sources, if any, then the target: DRVM:/path, DRVM:path, DRVM: for your home, or FILE (- for standard output)',
    )
    .usage('[options] <source>... <target>')
    .option('-r, --recursive', 'copy directories recursively')
    .option(
      '-p, --preserve',
      'set the exact modes also with personal accounts, where they otherwise end as with cp',
    )
    .option('--zip', 'download one directory of a DRVM as a ZIP archive')
    .action(
      async (
        first: string,
        rest: string[],
        options: { recursive?: boolean; zip?: boolean; preserve?: boolean },
      ) => {
        const typed = [first, ...rest.slice(0, -1)].flatMap((source) =>
          parsePlace(source).drvm === null ? localPaths.expand(source) : source,
        );
        const typedTarget = checkedTarget(parsePlace(rest.at(-1)!));
        const drvm = drvmOf(
          typed.map((source) => parsePlace(source)),
          typedTarget,
        );
        if (options.zip && (typed.length > 1 || typedTarget.drvm !== null))
          throw usage('--zip needs one source in a DRVM', 'Write drvs cp --zip DRVM:/directory FILE.zip.');
        const absolute = pathResolver(shell.api, drvm);
        const target =
          typedTarget.drvm === null ? typedTarget : { drvm, path: await absolute(typedTarget.path) };
        const abort = new AbortController();
        const transfer = new Transfer(
          shell,
          shell.api,
          drvm,
          options.recursive === true,
          abort.signal,
          options.preserve ? 'exact' : 'copy',
        );
        using _ = shell.interrupts.take((_signal, count) =>
          count === 1 ? abort.abort(new Exit(EXIT_INTERRUPTED)) : shell.exit(EXIT_INTERRUPTED),
        );
        try {
          if (options.zip) await copyArchive(transfer, await absolute(parsePlace(first).path), target.path);
          else if (typed.length === 1) await copy(transfer, typed[0]!, target, absolute);
          else await copySeveral(transfer, typed, target, absolute);
        } catch (error) {
          abort.signal.throwIfAborted();
          throw explained(error);
        } finally {
          transfer.progress.clear();
        }
        transfer.assertComplete();
        if (target.path === '-' && target.drvm === null) return;
        shell.result(transfer.counts, ({ files, links, bytes }) =>
          files + links === 1 ? '' : `${files} files, ${formatBytes(bytes)}\n`,
        );
      },
    );
}

/** Checks the name of a local target, and resolves the links to a directory now, since the download could replace one of them. */
function checkedTarget(target: Place): Place {
  const { drvm, path } = target;
  if (drvm !== null || path === '-') return target;
  const name = localPaths.nameOf(path);
  // Node would create a file named NUL, which other programs of Windows can neither open nor delete.
  if (name !== null) localPaths.below('.', name);
  const real = valueOr(() => (statSync(path).isDirectory() ? realpathSync.native(path) : null), null);
  return real === null || real === resolve(path) ? target : { drvm, path: real };
}

/** The one DRVM that has either all the sources or the target. */
function drvmOf(sources: readonly Place[], target: Place): string {
  for (const source of sources) {
    if ((source.drvm === null) === (target.drvm === null)) {
      throw usage(
        source.drvm === null ? 'neither side is in a DRVM' : 'both sides are in a DRVM',
        'One side must be a local path and the other DRVM:/path.',
      );
    }
    if (source.path === '' || target.path === '')
      throw usage('a path is empty', 'Write . for the current directory.');
  }
  const [drvm, other] = new Set(sources.map((source) => source.drvm ?? target.drvm!));
  if (other !== undefined) throw usage('the sources are in several DRVMs', 'Copy from one DRVM at a time.');
  return drvm!;
}

/** As with cp, the target must be a directory, and a source that cannot be copied does not stop the others. */
async function copySeveral(
  transfer: Transfer,
  typed: readonly string[],
  target: Place,
  absolute: PathResolver,
): Promise<void> {
  const isDirectory =
    target.drvm === null
      ? target.path !== '-' && statSync(target.path, { throwIfNoEntry: false })?.isDirectory()
      : (await statInside(transfer.api, target.drvm, target.path))?.kind === 'directory';
  if (!isDirectory) {
    throw usage(
      `${target.path} is not a directory`,
      'With several sources, the target must be an existing directory.',
    );
  }
  const paths = target.drvm === null ? drvmPaths : localPaths;
  const names = typed.flatMap(
    (source) => paths.nameOf(target.drvm === null ? typedPathOf(source) : source) ?? [],
  );
  const seen = new Set<string>();
  const repeated = names.find((name) => seen.size === seen.add(name).size);
  if (repeated !== undefined)
    throw usage(
      `several sources are named ${repeated}`,
      'One would replace the other. Copy them to different places.',
    );
  for (const source of typed) {
    try {
      await copy(transfer, source, target, absolute);
    } catch (error) {
      const { code, message, hint } = bodyOf(error);
      const isOwn = error instanceof Failure && SOURCE_FAILURES.includes(code);
      if (!isOwn && code !== 'StorageDamaged') throw error;
      transfer.failed(source, [message, hint].filter(Boolean).join('. '));
    }
  }
}

/** Of a source in a DRVM, with its `.` and `..`. The home itself has no name, so its contents are copied. */
const typedPathOf = (source: string): string => source.slice(source.indexOf(':') + 1).replace(/^~\/?$/, '');

async function copy(
  transfer: Transfer,
  sourceText: string,
  target: Place,
  absolute: PathResolver,
): Promise<void> {
  const source = parsePlace(sourceText);
  if (source.drvm === null) return copyIn(transfer, source.path, target.path);
  const path = await absolute(source.path);
  const found = await statInside(transfer.api, transfer.drvm, path);
  if (found === null) throw new Failure('NotFound', `there is no ${path} in ${source.drvm}`);
  return copyOut(transfer, found, typedPathOf(sourceText), target.path);
}

function explained(cause: unknown): unknown {
  const { syscall, code, message } = cause as NodeJS.ErrnoException;
  if (syscall === undefined && code !== 'ECONNRESET') return cause;
  return new Failure('CopyIncomplete', `the copy stopped: ${message}`, {
    hint: 'Files that were copied are complete. Fix the cause, and copy again.',
    cause,
  });
}
