import { posix } from 'node:path';
import {
  CollectionView,
  DrvsError,
  joinMessages,
  type Localizable,
  msg,
  reviveMessage,
  splitContents,
  TreeEntry,
} from '@drvs/contracts';
import type { ContainerResult, Reply } from '../cluster/agents/agent-link.js';
import type { ZipEntry } from '../drvms/files/zip.js';
import type { Transaction } from '../platform/database/database.js';
import { type Call, statOf } from './drvm-visits.js';
import { GeneratedFiles, type Has } from './generated-files.js';

const MAX_DETAILS = 5;
const MAX_DETAIL_LENGTH = 200;
/** Entries that one reading lists and leaves out or postpones. A student must not be able to make it endless. */
const MAX_LEFT_OUT = 200_000;

export interface WorkEntry extends Pick<ZipEntry, 'name' | 'mode' | 'modifiedMs'> {
  kind: 'file' | 'directory';
  /** In the DRVM. */
  path: string;
  size: number;
  /** The content of a small file. */
  inline: Uint8Array | null;
  isLate: boolean;
  /** It is in a tool's folder. Such files come last, so that they cannot push the work out of a limited copy. */
  isDoubtful?: boolean;
}

type Listed = Pick<WorkEntry, 'path' | 'inline' | 'isLate' | 'isDoubtful'> & { entry: TreeEntry };

/** What a course has handed out, as `SHA256 PATH`. */
export async function handedOutVersions(tx: Transaction, courseId: string): Promise<Set<string>> {
  const files = await tx.handOutFile.findMany({
    where: { handOut: { courseId } },
    select: { path: true, sha256: true },
  });
  return new Set(files.map(({ path, sha256 }) => `${sha256} ${path}`));
}

/** One reading of a student's folder, without what tools have generated. */
export class WorkFolder {
  /** What was left out, and why. */
  readonly problems: Localizable[] = [];
  /** The first of the generated folders and files. */
  readonly #leftOut = { tree: [] as string[], entry: [] as string[], count: 0 };
  readonly #counts = { files: 0, changed: 0, late: 0 };
  #isReadable = true;

  constructor(
    private readonly path: string,
    private readonly handedOut: ReadonlySet<string>,
    private readonly maxEntries: number,
    private readonly dueMs?: number,
  ) {}

  /** Links are reported, not copied: unpacked, they could point at the reader's own files. */
  async *entries(call: Call): AsyncGenerator<WorkEntry> {
    let count = 0;
    for await (const { entry, ...rest } of this.#tree(call)) {
      const { path: name, kind, size, mode, modifiedMs } = entry;
      if (++count > this.maxEntries)
        return void this.problems.unshift(msg`only the first ${this.maxEntries} entries were collected`);
      if (kind === 'file' || kind === 'directory')
        yield {
          ...rest,
          name,
          kind,
          size,
          modifiedMs,
          mode: kind === 'directory' || mode & 0o100 ? 0o755 : 0o644,
        };
      else
        this.problems.push(
          msg`${name} is a ${kind === 'symlink' ? 'link' : 'special file'} and was left out`,
        );
    }
  }

  /** For each file that was copied. */
  count({ path, name, isLate }: WorkEntry, sha256: string): void {
    this.#counts.files++;
    if (this.handedOut.has(`${sha256} ${posix.normalize(path)}`)) return;
    this.#counts.changed++;
    if (!isLate) return;
    this.#counts.late++;
    this.problems.push(msg`${name} was written after the deadline`);
  }

  fail(error: unknown): void {
    this.#isReadable = false;
    this.problems.unshift(DrvsError.from(error).texts.message);
  }

  /** @param whyMissing the detail if nothing was found */
  result(whyMissing = `there is no file in ${this.path}`): CollectionView {
    const { path, problems } = this;
    const shortened = (text: Localizable): string => String(text).slice(0, MAX_DETAIL_LENGTH).toWellFormed();
    const named = problems.slice(0, MAX_DETAILS).map((text) => reviveMessage(shortened(text), text));
    const more = problems.length > MAX_DETAILS ? [msg`${problems.length - MAX_DETAILS} more`] : [];
    const detailText = joinMessages([...named, ...more], '; ');
    const detail = String(detailText);
    const leftOut = [...this.#leftOut.tree, ...this.#leftOut.entry].slice(0, MAX_DETAILS).map(shortened);
    const result = {
      path,
      at: new Date().toISOString(),
      ...this.#counts,
      leftOut,
      ...(detail && { detailText }),
    };
    if (result.files > 0 || (this.#isReadable && problems.length > 0))
      return { ...result, outcome: problems.length === 0 ? 'collected' : 'partial', detail };
    return {
      ...result,
      outcome: this.#isReadable ? 'missing' : 'failed',
      detail: detail || whyMissing,
    };
  }

  /** What is below the folder, or a single file. */
  async *#tree(call: Call): AsyncGenerator<Listed> {
    const { path, dueMs } = this;
    const isAfterDue = (ms: number): boolean => dueMs !== undefined && ms > dueMs;
    const stat = await statOf(call, path);
    if (stat?.kind === 'file') {
      const modifiedMs = Date.parse(stat.modifiedAt);
      const entry = { ...stat, kind: stat.kind, path: posix.basename(path), modifiedMs, inline: false };
      yield { entry, path, inline: null, isLate: isAfterDue(modifiedMs) };
    }
    if (stat === null || stat.kind === 'file') return;
    const root = posix.resolve('/', path).replace(/\/$/, '');
    const generated = new GeneratedFiles(call);
    const doubtful: Listed[] = [];
    let skipped = '/';
    for (let after: string | null = null; ;) {
      const { result, body }: Reply<ContainerResult<'file.readTree'>> = await call('file.readTree', {
        path,
        after,
        changedAfterMs: dueMs,
      });
      const page = splitContents(result.entries, body);
      if (page === null) throw new DrvsError('Internal', `the listing of ${path} is malformed`);
      const listed = new Set(result.entries.map((entry) => entry.path));
      /** Asks the DRVM only about a folder that goes on in the next page. @param prefix empty, or ends with a slash */
      const hasIn =
        (prefix: string): Has =>
        async (name) =>
          listed.has(posix.normalize(prefix + name)) ||
          ((name.startsWith('../') || (result.next !== null && `${result.next}/`.startsWith(prefix))) &&
            (await statOf(call, posix.join(path, prefix, name))) !== null);
      if (after === null) await generated.enter(root, hasIn(''));
      for (const [entry, inline] of page) {
        if (entry.path.startsWith(skipped)) continue;
        const verdict = await generated.judge(
          `${root}/${entry.path}`,
          entry,
          inline,
          hasIn(`${entry.path}/`),
        );
        if (verdict === 'tree') skipped = `${entry.path}/`;
        if ((verdict === 'tree' || verdict === 'entry') && this.#leaveOut(entry, verdict)) continue;
        const isLate = result.changed?.includes(entry.path) ?? isAfterDue(entry.modifiedMs);
        const found = { entry, path: posix.join(path, entry.path), isLate };
        if (verdict !== 'doubtful' || ++this.#leftOut.count > MAX_LEFT_OUT) yield { ...found, inline };
        else if (doubtful.length <= this.maxEntries)
          doubtful.push({ ...found, inline: null, isDoubtful: true });
      }
      if (result.next === null) return yield* doubtful;
      // Behind all names in the skipped folder.
      const behind = `${skipped}\uffff`;
      after = `${result.next}/`.startsWith(skipped) && result.next < behind ? behind : result.next;
    }
  }

  /** @returns false past MAX_LEFT_OUT, from where entries count against the limit of the copy */
  #leaveOut({ path, kind }: TreeEntry, verdict: 'tree' | 'entry'): boolean {
    const names = this.#leftOut[verdict];
    if (names.length < MAX_DETAILS && (verdict === 'tree' || kind !== 'directory')) names.push(path);
    return ++this.#leftOut.count <= MAX_LEFT_OUT;
  }
}
