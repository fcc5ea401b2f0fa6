import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { type CollectionView, messageOf, msg } from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { type ZipEntry, zipStream } from '../drvms/files/zip.js';
import type { Actor } from '../platform/access/actor.js';
import { AuditService } from '../platform/audit/audit.service.js';
import { Database } from '../platform/database/database.js';
import { type CourseRow, courseRepository } from './course.repository.js';
import { CoursesService } from './courses.service.js';
import { type Call, DrvmVisits, piecesOf, VISITS_AT_ONCE } from './drvm-visits.js';
import { folderEntry, reportEntry, seatFolders } from './seat-folders.js';
import { handedOutVersions, type WorkEntry, WorkFolder } from './work-folder.js';

/** The archive's index stays in memory until its end, and one `node_modules` must not crowd out the others. */
const MAX_ENTRIES = { perDrvm: 20_000, inAll: 500_000 };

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
    const course = await this.courses.find(actor, reference, 'collect');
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
    const seats = await seatFolders(unrestricted, { id, name });
    const handedOut = await handedOutVersions(unrestricted, id);
    const maxEntries = Math.min(MAX_ENTRIES.perDrvm, Math.floor(MAX_ENTRIES.inAll / seats.length));
    const results = new Map<string, CollectionView>();
    await forEachConcurrently(VISITS_AT_ONCE, seats, async ({ id: seatId, drvmId, folder }) => {
      const root = `${name}/${folder}`;
      await archive.add(folderEntry(root));
      const work = new WorkFolder(path, handedOut, maxEntries);
      const add = (entry: ZipEntry) => archive.add({ ...entry, name: `${root}/${entry.name}` });
      try {
        if (drvmId !== null) await this.visits.visit(drvmId, archive.signal, (call) => copy(work, call, add));
      } catch (error) {
        archive.signal.throwIfAborted();
        work.fail(error);
      }
      results.set(seatId, work.result(drvmId === null ? 'there is no DRVM' : undefined));
    });
    await courseRepository.setCollections(unrestricted, results);
    await archive.add(reportEntry(name, seats, (seat) => results.get(seat.id)!));
  }
}

async function copy(folder: WorkFolder, call: Call, add: (entry: ZipEntry) => Promise<void>): Promise<void> {
  for await (const entry of folder.entries(call)) {
    await add({ ...entry, content: entry.kind === 'file' ? readable(folder, call, entry) : undefined });
  }
}

/** As much of a file as can be read: an error here would end the whole archive. */
async function* readable(folder: WorkFolder, call: Call, entry: WorkEntry): AsyncGenerator<Uint8Array> {
  const hash = createHash('sha256');
  try {
    for await (const piece of entry.inline ? [entry.inline] : piecesOf(call, entry.path)) {
      hash.update(piece);
      yield piece;
    }
  } catch (error) {
    folder.problems.unshift(msg`${entry.path} is incomplete: ${messageOf(error)}`);
  }
  folder.count(entry, hash.digest('hex'));
}
