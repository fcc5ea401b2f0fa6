import { randomUUID } from 'node:crypto';
import {
  createWriteStream,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import {
  CollectionView,
  type CourseMemberView,
  encodeFrame,
  type HandOutView,
  MAX_HAND_OUT_BYTES,
  MAX_HAND_OUT_FILES,
  TreeBatchBuilder,
} from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { sleep } from '../api/client.js';
import { localPaths } from '../copy/path-rules.js';
import { uploadMode } from '../copy/upload-mode.js';
import { Failure, usage } from '../failure.js';
import { onOneLine, renderTable } from '../output/table.js';
import type { Shell } from '../shell.js';
import { COURSE } from './course-roster.js';

const POLL_MS = 500;
/** A DRVM's files may wait for an operation to end, and then to be opened. */
const SILENCE_MS = 15 * 60_000;
const MAX_DEPTH = 64;

export function registerCourseFiles(course: Command, shell: Shell): void {
  course
    .command('hand-out')
    .description('copy files and folders to every DRVM of a course; files that were changed there are kept')
    .argument('<course>', COURSE)
    .argument('<files...>')
    .option('--to <path>', 'the folder in each DRVM', '/home')
    .option('--replace', 'also replace changed files, after renaming them to NAME.~1~')
    .option('--no-wait', "print the hand-out's id without waiting for its delivery")
    .action(
      async (name: string, files: string[], options: { to: string; replace?: boolean; wait: boolean }) => {
        const body = batchOf(files);
        const handOut = await shell.api.post('/courses/{course}/hand-outs', {
          course: name,
          query: { path: options.to, replace: options.replace },
          bytes: () => body,
        });
        if (options.wait) await follow(shell, name, handOut);
        else shell.result(handOut, ({ id }) => `${id}\n`);
      },
    );

  course
    .command('hand-outs')
    .description('list the hand-outs of a course, or show the deliveries of one')
    .argument('<course>', COURSE)
    .argument('[hand-out]', 'its id')
    .option('--retry', 'retry its deliveries that failed or are waiting')
    .addOption(
      new Option('--withdraw', 'stop its delivery, also to later joiners; delivered files stay').conflicts(
        'retry',
      ),
    )
    .action(
      async (name: string, handOut: string | undefined, options: { retry?: boolean; withdraw?: boolean }) => {
        const { retry, withdraw } = options;
        if (handOut !== undefined) {
          const id = { course: name, handOut };
          if (withdraw)
            return shell.result(
              await shell.api.post('/courses/{course}/hand-outs/{handOut}/withdraw', id),
              renderHandOut,
            );
          if (retry)
            return follow(
              shell,
              name,
              await shell.api.post('/courses/{course}/hand-outs/{handOut}/retry', id),
            );
          return shell.result(
            await shell.api.get('/courses/{course}/hand-outs/{handOut}', id),
            renderHandOut,
          );
        }
        if (retry || withdraw)
          throw usage(
            `--${retry ? 'retry' : 'withdraw'} needs the id of a hand-out`,
            `See \`drvs course hand-outs ${name}\`.`,
          );
        shell.table(
          (await shell.api.get('/courses/{course}/hand-outs', { course: name })).items,
          `no hand-outs; make one with \`drvs course hand-out ${name} FILE\``,
          {
            ID: 'id',
            CREATED: 'createdAt',
            PATH: 'path',
            FILES: 'files',
            DELIVERED: 'delivered',
            PENDING: 'pending',
            FAILED: 'failed',
            WITHDRAWN: 'withdrawnAt',
          },
        );
      },
    );

  course
    .command('collect')
    .description('download a folder or file of every DRVM of a course as one zip archive')
    .argument('<course>', COURSE)
    .argument('[path]', 'inside each DRVM', '/home')
    .option('-o, --output <file>', 'a new file for the archive (default: COURSE.zip)')
    .action(async (name: string, path: string, { output }: { output?: string }) => {
      const file = output ?? archiveName(name);
      await download(shell, file, () =>
        shell.api.open('get', '/courses/{course}/archive', {
          course: name,
          query: { path },
          silenceMs: SILENCE_MS,
        }),
      );
      const { items: members } = await shell.api.get('/courses/{course}/members', { course: name });
      const lacking = members.filter(({ collection }) => collection?.outcome !== 'collected');
      const summary = `${file}: complete for ${members.length - lacking.length} of ${members.length} people\n`;
      shell.result(
        { file, members },
        () =>
          renderLacking(members.filter(({ collection }) => outcomeOf(collection) !== 'collected')) + summary,
      );
      if (lacking.some(({ collection }) => collection?.outcome === 'failed')) {
        throw new Failure('OperationFailed', 'some DRVMs could not be read', {
          hint: `${file} has the files of the others. Collect again when the cause is removed.`,
        });
      }
    });
}

/**
 * Links are followed. A folder keeps its name, unless it is written `FOLDER/.`.
 * @param target the name of the receiving folder; a source folder of that name gives its contents
 */
export function batchOf(sources: readonly string[], target?: string): Buffer {
  const batch = new TreeBatchBuilder();
  let bytes = 0;
  const add = (local: string, path: string, depth: number): void => {
    const stats = statSync(local);
    if (stats.isDirectory() && depth < MAX_DEPTH) {
      for (const name of readdirSync(local).sort())
        add(join(local, name), path ? `${path}/${name}` : name, depth + 1);
      return;
    }
    if (!stats.isFile())
      throw new Failure('NotAFile', `${local} is not a regular file, or is nested too deeply`);
    bytes += stats.size;
    if (bytes > MAX_HAND_OUT_BYTES || batch.entries.length === MAX_HAND_OUT_FILES) {
      const limits = `${MAX_HAND_OUT_FILES} files and ${MAX_HAND_OUT_BYTES / 1_048_576} MiB`;
      throw new Failure('PayloadTooLarge', `a hand-out has at most ${limits}`, {
        hint: 'Split it into several.',
      });
    }
    const mode = uploadMode(local, stats) & 0o100 ? 0o755 : 0o644;
    batch.add({ path, kind: 'file', mode, modifiedMs: 0, size: 0 }, readFileSync(local));
  };
  try {
    for (const source of sources.flatMap((each) => localPaths.expand(each))) {
      const name = basename(resolve(source));
      const isContents = basename(source) === '.' || (name === target && statSync(source).isDirectory());
      add(source, isContents ? '' : name, 0);
    }
  } catch (error) {
    const { path, code } = error as NodeJS.ErrnoException;
    if (path === undefined) throw error;
    throw usage(`${path} cannot be read (${code})`, 'Check the path and its permissions.');
  }
  return Buffer.concat([encodeFrame({ entries: batch.entries }), ...batch.contents]);
}

/** Until every delivery has ended, or is waiting for a reason that it names. */
async function follow(shell: Shell, course: string, first: HandOutView): Promise<void> {
  const progress = shell.progress();
  let view = first;
  while (view.deliveries.some(({ state, error }) => state === 'pending' && error === null)) {
    const { length } = view.deliveries;
    progress.show(`delivered to ${view.delivered} of ${length} DRVMs`, (length - view.pending) / length);
    await sleep(POLL_MS);
    view = await shell.api.get('/courses/{course}/hand-outs/{handOut}', { course, handOut: view.id });
  }
  progress.clear();
  shell.result(view, renderHandOut);
  if (view.pending + view.failed === 0) return;
  throw new Failure('OperationFailed', `${view.pending + view.failed} DRVMs do not have the files`, {
    hint: `Pending deliveries are retried automatically. Retry the others with \`drvs course hand-outs ${course} ${view.id} --retry\`.`,
  });
}

function renderHandOut({ path, files, replace, delivered, deliveries, withdrawnAt }: HandOutView): string {
  const lines = deliveries.flatMap(({ drvm, state, changed, error }) => [
    ...changed.map((file) => `${drvm}: ${file} had been changed, and was ${replace ? 'renamed' : 'kept'}`),
    ...(state === 'delivered' ? [] : [`${drvm}: ${state}${error ? `: ${error.message}` : ''}`]),
  ]);
  lines.push(
    `${files} ${files === 1 ? 'file' : 'files'} in ${path}: delivered to ${delivered} of ${deliveries.length} DRVMs${withdrawnAt ? '; withdrawn' : ''}`,
  );
  return `${lines.map(onOneLine).join('\n')}\n`;
}

export const archiveName = (name: string): string =>
  localPaths.usableName(`${name.replace(/[^\w-]/g, '-')}.zip`);

/** The file appears only when it is whole. */
export async function download(shell: Shell, file: string, open: () => Promise<Readable>): Promise<void> {
  if (existsSync(file)) throw usage(`${file} exists`, 'Name a new file with --output.');
  const draft = `${file}.${randomUUID()}.part`;
  try {
    writeFileSync(draft, '', { flag: 'wx', mode: 0o600 });
  } catch (error) {
    throw usage(
      `${file} cannot be written (${(error as NodeJS.ErrnoException).code})`,
      'Name another with --output.',
    );
  }
  const progress = shell.progress();
  const discard = (): void => rmSync(draft, { force: true });
  process.once('exit', discard);
  try {
    const response = await open();
    const target = createWriteStream(draft, { flags: 'r+' });
    response.on('data', () => progress.show(`collecting: ${Math.round(target.bytesWritten / 1024)} KiB`));
    await pipeline(response, target).catch((error: Error) => {
      throw new Failure('OperationFailed', `the download broke off: ${error.message}`, {
        hint: 'Collect again.',
      });
    });
    renameSync(draft, file);
  } finally {
    progress.clear();
    discard();
    process.off('exit', discard);
  }
}

function renderLacking(members: readonly CourseMemberView[]): string {
  if (members.length === 0) return '';
  const rows = members.map(({ user, displayName, collection }) =>
    [user, displayName, outcomeOf(collection), collection?.detail].map((cell) => cell || '-'),
  );
  return `${renderTable(['USER', 'DISPLAY NAME', 'OUTCOME', 'DETAIL'], rows)}\n`;
}

export const outcomeOf = (copy: CollectionView | null): string =>
  copy?.outcome === 'collected' && copy.changed === 0 ? 'untouched' : (copy?.outcome ?? 'missing');
