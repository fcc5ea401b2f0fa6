import type { AuditArchiveView } from '@drvs/contracts';
import { parseDurationSeconds } from '@drvs/input';
import { type Command, Option } from 'commander';
import { FOLLOW_RETRY_MS } from '../api/client.js';
import { verifyArchives } from '../audit-archives.js';
import { Exit } from '../failure.js';
import { renderTable } from '../output/table.js';
import type { Shell } from '../shell.js';

const LISTED = 100;

export function registerAudit(program: Command, shell: Shell): void {
  program
    .command('audit')
    .description('show, verify or archive the audit log')
    .option('--verify', 'verify the hash chain to detect altered or missing entries')
    .option('--files <file...>', 'verify these archive files too')
    .addOption(
      new Option('--archive <age>', "move entries older than this, such as 365d, to files on the API's host")
        .argParser(parseDurationSeconds)
        .conflicts(['verify', 'files']),
    )
    .action((options: { verify?: boolean; files?: string[]; archive?: number }) => {
      if (options.archive !== undefined) return archive(shell, options.archive);
      return options.verify || options.files ? verify(shell, options.files) : list(shell);
    });
}

async function list(shell: Shell): Promise<void> {
  const entries = await shell.api.list('/audit', { max: LISTED });
  shell.result(entries, () =>
    renderTable(
      ['AT', 'ACTOR', 'ACTION', 'OBJECT', 'DEPARTMENT', 'TOKEN', 'OWNER'],
      entries.map(({ at, actor, action, object, tenant, tokenId, tokenOwner }) =>
        [at, actor, action, object, tenant, tokenId, tokenOwner].map((cell) => cell ?? '-'),
      ),
    ),
  );
}

async function verify(shell: Shell, files: string[] | undefined): Promise<void> {
  const result = await shell.api.get('/audit/verify', { retryMs: FOLLOW_RETRY_MS });
  const { intact, entries, archived, archivedHash, headHash, firstBroken } = result;
  const unchecked = files
    ? (await verifyArchives(files, { id: archived, hash: archivedHash })) - 1
    : archived;
  shell.result({ ...result, unchecked }, () =>
    intact
      ? `${files ? entries + archived - unchecked : entries} entries, the chain is intact; newest hash ${headHash}\n`
      : `the chain is broken at entry ${firstBroken}\n`,
  );
  if (unchecked > 0) shell.note(`archived entries 1 to ${unchecked} were not checked: add them with --files`);
  throw new Exit(intact ? 0 : 1);
}

async function archive(shell: Shell, ageSeconds: number): Promise<void> {
  const { api } = shell;
  const before = new Date(Math.max(0, Date.now() - ageSeconds * 1_000)).toISOString();
  const archives: AuditArchiveView[] = [];
  for (let hasMore = true; hasMore;) {
    const made = await api.post('/audit/archives', { body: { before } });
    if (made.file !== null) archives.push(made);
    hasMore = made.hasMore;
  }
  shell.table(archives, `no entries before ${before}`, { ENTRIES: 'entries', HOST: 'host', FILE: 'file' });
}
