import { posix } from 'node:path';
import { Readable } from 'node:stream';
import {
  type CollectionView,
  DrvsError,
  joinMessages,
  type Localizable,
  reviveMessage,
  splitContents,
  type TreeEntry,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { type ZipEntry, zipStream } from '../drvms/files/zip.js';
import type { Actor } from '../platform/access/actor.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { Database } from '../platform/database/database.js';
import { forEachConcurrently } from '../platform/jobs/for-each-concurrently.js';
import { type CourseRow, courseRepository, membersOf } from './course.repository.js';
import { CoursesService } from './courses.service.js';
import { type Call, DrvmVisits, piecesOf, statOf, VISITS_AT_ONCE } from './drvm-visits.js';
import { toCsv } from './spreadsheet.js';

const REPORT_COLUMNS = ['folder', 'outcome', 'users', 'names', 'files', 'detail'] as const;
const MAX_DETAILS = 5;
const MAX_DETAIL_LENGTH = 200;
/** The archive's index stays in memory until its end, and one `node_modules` must not crowd out the others. */
const MAX_ENTRIES = { perDrvm: 20_000, inAll: 500_000 };

interface Tally {
  files: number;
  /** What was left out, and why. */
  problems: Localizable[];
}

/** A zip stream to which several writers add, one entry at a time. */
class Archive {
  readonly #queue = new Readable({ objectMode: true, read: () => undefined });
  readonly #closed = new AbortController();
  readonly #waiting = new Set<PromiseWithResolvers<void>>();
  readonly signal = this.#closed.signal;
  readonly stream = zipStream(this.#entries()).once('close', () => {
    this.#closed.abort(new Error('the download ended'));
    for (const { reject } of this.#waiting) reject(this.signal.reason);
    this.#queue.destroy();
  });

  /** Resolves when the entry's content has been read. */
  async add(entry: ZipEntry): Promise<void> {
    this.signal.throwIfAborted();
    const written = Promise.withResolvers<void>();
    this.#waiting.add(written);
    this.#queue.push([entry, written.resolve]);
    await written.promise.finally(() => this.#waiting.delete(written));
  }

  end(): void {
    this.#queue.push(null);
  }

  async *#entries(): AsyncGenerator<ZipEntry> {
    for await (const [entry, resolve] of this.#queue) {
      yield entry;
      resolve();
    }
  }
}

const folderEntry = (name: string): ZipEntry => ({
  name,
  kind: 'directory',
  mode: 0o755,
  modifiedMs: Date.now(),
});

/** One archive with a folder of every DRVM of a course, written as it is read. */
@Injectable()
export class CollectionService {
  constructor(
    private readonly database: Database,
    private readonly courses: CoursesService,
    private readonly visits: DrvmVisits,
    private readonly audit: AuditService,
  ) {}

  /** The archive ends with `report.csv`. A DRVM that fails is reported there, and does not stop the others. */
  async collect(actor: Actor, reference: string, path: string): Promise<{ name: string; stream: Readable }> {
    const course = await this.courses.find(actor, reference, 'write');
    await this.audit.record(actor, 'course.collect', `course/${course.name}`, course.tenantId, { path });
    const archive = new Archive();
    this.#fill(archive, course, path).then(
      () => archive.end(),
      (error: Error) => archive.stream.destroy(error),
    );
    return { name: course.name, stream: archive.stream };
  }

  async #fill(archive: Archive, { id, name }: CourseRow, path: string): Promise<void> {
    const { unrestricted } = this.database;
    await archive.add(folderEntry(name));
    const members = Map.groupBy(await membersOf(unrestricted, id), ({ seatId }) => seatId);
    const seats = (
      await unrestricted.courseSeat.findMany({ where: { courseId: id }, orderBy: { drvmName: 'asc' } })
    )
      .filter((seat) => seat.drvmId !== null || members.has(seat.id))
      .map((seat) => ({ ...seat, folder: seat.drvmName.slice(name.length + 1) }));
    const maxEntries = Math.min(MAX_ENTRIES.perDrvm, Math.floor(MAX_ENTRIES.inAll / seats.length));
    const results = new Map<string, CollectionView>();
    await forEachConcurrently(VISITS_AT_ONCE, seats, async ({ id: seatId, drvmId, folder }) => {
      const root = `${name}/${folder}`;
      await archive.add(folderEntry(root));
      const tally: Tally = { files: 0, problems: drvmId === null ? ['there is no DRVM'] : [] };
      const add = (entry: ZipEntry) => archive.add({ ...entry, name: `${root}/${entry.name}` });
      let isReadable = true;
      try {
        if (drvmId !== null)
          await this.visits.visit(drvmId, archive.signal, (call) => copy(call, path, maxEntries, add, tally));
      } catch (error) {
        archive.signal.throwIfAborted();
        isReadable = false;
        tally.problems.unshift(DrvsError.from(error).texts.message);
      }
      results.set(seatId, collectionOf(path, tally, isReadable));
    });
    await courseRepository.setCollections(unrestricted, results);
    const report = seats.map(({ id: seatId, folder }) => {
      const people = members.get(seatId) ?? [];
      const users = people.map(({ user }) => user).join(' ');
      const names = people.flatMap(({ displayName }) => displayName ?? []).join(', ');
      return { folder, users, names, ...results.get(seatId)! };
    });
    const content = Buffer.from(toCsv(report, REPORT_COLUMNS));
    await archive.add({
      name: `${name}/report.csv`,
      kind: 'file',
      mode: 0o644,
      modifiedMs: Date.now(),
      content,
    });
  }
}

function collectionOf(path: string, { files, problems }: Tally, isReadable: boolean): CollectionView {
  const named = problems
    .slice(0, MAX_DETAILS)
    .map((text) => reviveMessage(String(text).slice(0, MAX_DETAIL_LENGTH).toWellFormed(), text));
  const more = problems.length > MAX_DETAILS ? [`${problems.length - MAX_DETAILS} more`] : [];
  const detailText = joinMessages([...named, ...more], '; ');
  const detail = String(detailText);
  const result = { path, at: new Date().toISOString(), files, ...(detail && { detailText }) };
  if (files > 0) return { ...result, outcome: problems.length === 0 ? 'collected' : 'partial', detail };
  return {
    ...result,
    outcome: isReadable ? 'missing' : 'failed',
    detail: detail || `there is no file in ${path}`,
  };
}

/** Links are reported, not archived: unpacked, they could point at the reader's own files. */
async function copy(
  call: Call,
  path: string,
  maxEntries: number,
  add: (entry: ZipEntry) => Promise<void>,
  tally: Tally,
): Promise<void> {
  let entries = 0;
  for await (const [{ path: name, kind, size, mode, modifiedMs }, source, inline] of entriesOf(call, path)) {
    if (++entries > maxEntries) {
      tally.problems.unshift(`only the first ${maxEntries} entries were collected`);
      return;
    }
    if (kind === 'directory') await add({ name, kind, mode: 0o755, modifiedMs });
    else if (kind === 'file') {
      const content = inline ?? readable(call, source, size, tally);
      await add({ name, kind, mode: mode & 0o100 ? 0o755 : 0o644, modifiedMs, content });
      tally.files++;
    } else
      tally.problems.push(`${name} is a ${kind === 'symlink' ? 'link' : 'special file'} and was left out`);
  }
}

/** What is below a folder, or a single file: each entry, its full path, and the content of a small file. */
async function* entriesOf(call: Call, path: string): AsyncGenerator<[TreeEntry, string, Uint8Array | null]> {
  const stat = await statOf(call, path);
  if (stat === null) return;
  if (stat.kind === 'file') {
    const { kind, size, mode, modifiedAt } = stat;
    const modifiedMs = Date.parse(modifiedAt);
    yield [{ path: posix.basename(path), kind, size, mode, modifiedMs, inline: false }, path, null];
    return;
  }
  let after: string | null = null;
  do {
    const { result, body }: Awaited<ReturnType<typeof readPage>> = await readPage(call, path, after);
    const entries = splitContents(result.entries, body);
    if (entries === null) throw new DrvsError('Internal', `the listing of ${path} is malformed`);
    for (const [entry, content] of entries) yield [entry, posix.join(path, entry.path), content];
    after = result.next;
  } while (after !== null);
}

const readPage = (call: Call, path: string, after: string | null) => call('file.readTree', { path, after });

/** As much of a file as can be read: an error here would end the whole archive. */
async function* readable(call: Call, path: string, size: number, tally: Tally): AsyncGenerator<Uint8Array> {
  try {
    yield* piecesOf(call, path, size);
  } catch (error) {
    tally.problems.unshift(`${path} is incomplete: ${DrvsError.from(error).message}`);
  }
}
