import { createHash } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { ArchivedAuditEntry } from '@drvs/contracts';
import { Failure } from './failure.js';

/** Twice what the API writes. */
const MAX_FILE_BYTES = 64 * 1024 * 1024;

/** A verified run of entries: the hash at each id, starting with the entry before the first. */
interface Run {
  file: string;
  afterId: number;
  hashes: string[];
}

/**
 * Checks that archive files, given in any order, form one chain that ends where the database continues. Files may
 * overlap, as they do when an interrupted archiving was repeated.
 * @returns the id of the first entry that they hold
 * @throws Failure AuditBroken
 */
export async function verifyArchives(
  files: readonly string[],
  end: { id: number; hash: string | null },
): Promise<number> {
  const starts: Omit<Run, 'hashes'>[] = [];
  for (const file of files) starts.push({ file, afterId: (await readRun(file)).afterId });
  starts.sort((a, b) => b.afterId - a.afterId);
  // Backwards from the database, whose hash vouches for all before it; one file in memory at a time.
  let wanted = end;
  for (const [afterId, group] of Map.groupBy(starts, (start) => start.afterId)) {
    let linked: Run | undefined;
    for (const { file } of group) {
      const run = await readRun(file);
      if (run.hashes[wanted.id - afterId] === wanted.hash) linked = run;
    }
    if (!linked) throw broken(`${group[0]!.file} does not lead to entry ${wanted.id + 1} of this cluster`);
    wanted = { id: afterId, hash: linked.hashes[0]! };
  }
  return wanted.id + 1;
}

async function readRun(file: string): Promise<Run> {
  const run: Run = { file, afterId: 0, hashes: [] };
  for (const [index, line] of (await readText(file)).split(/\r\n?|\n/).entries()) {
    if (line.trim() === '') continue;
    const where = `${file}, line ${index + 1}`;
    const entry = parseEntry(line, where);
    if (run.hashes.length === 0) {
      run.afterId = Number(entry.id) - 1;
      run.hashes.push(entry.previousHash);
    }
    if (entry.previousHash !== run.hashes.at(-1) || entry.hash !== hashOf(entry)) {
      throw broken(`${where}: the chain is broken at entry ${entry.id}`);
    }
    run.hashes.push(entry.hash);
  }
  if (run.hashes.length === 0) throw broken(`${file} holds no audit entries`);
  return run;
}

async function readText(file: string): Promise<string> {
  try {
    const found = await stat(file);
    if (!found.isFile() || found.size > MAX_FILE_BYTES)
      throw new Error('an archive is a file of at most 64 MiB');
    return new TextDecoder('utf-8', { fatal: true }).decode(await readFile(file));
  } catch (error) {
    throw broken(`${file} cannot be read: ${(error as Error).message}`);
  }
}

function parseEntry(line: string, where: string): ArchivedAuditEntry {
  try {
    return ArchivedAuditEntry.parse(JSON.parse(line));
  } catch {
    throw broken(`${where}: not an audit entry`);
  }
}

/** The same as the database's `audit_hash`. */
function hashOf({
  previousHash,
  id,
  at,
  actor,
  action,
  object,
  tenantId,
  tenant,
  details,
}: ArchivedAuditEntry): string {
  const microseconds = `${Date.parse(at)}${at.slice(-4, -1)}`;
  const parts = [
    previousHash,
    id,
    microseconds,
    actor,
    action,
    object,
    tenantId ?? '',
    tenant ?? '',
    details,
  ];
  return createHash('sha256')
    .update(parts.map((part) => `${Buffer.byteLength(part)}:${part}`).join(''))
    .digest('hex');
}

function broken(message: string): Failure {
  return new Failure('AuditBroken', message, {
    hint: 'Name every archive file up to the newest, uncompressed. Replace a damaged one from your copies.',
  });
}
