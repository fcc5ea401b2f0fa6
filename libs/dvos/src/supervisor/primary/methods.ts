import { MAX_HEADER_BYTES, type ProcessRow } from '@drvs/contracts';
import type { OptionalMethods, ProcessMethods } from '../../driver/methods.js';
import { taskRightsOf } from '../people/rights.js';
import type { Parts } from './parts.js';
import { measure, type UsageDeps } from './usage.js';

/** A response beyond MAX_HEADER_BYTES would close the link that carries it. */
const MAX_LIST_BYTES = MAX_HEADER_BYTES - 65_536;

/** Shortens the texts of a list of thousands of tasks until it fits in a response. */
function fitted(rows: ProcessRow[], maxCharacters = 512): ProcessRow[] {
  if (maxCharacters < 1 || Buffer.byteLength(JSON.stringify(rows)) <= MAX_LIST_BYTES) return rows;
  const shortened = rows.map((row) => ({
    ...row,
    command: row.command.slice(0, maxCharacters),
    pinned: row.pinned?.slice(0, maxCharacters),
    pinnedText: undefined,
    // The primary still refuses a move that the rule forbids.
    nodeRule: JSON.stringify(row.nodeRule ?? '').length > maxCharacters ? undefined : row.nodeRule,
  }));
  return fitted(shortened, maxCharacters / 2);
}

export type StoredOutputMethods = Pick<
  OptionalMethods['logins'],
  'process.readOutput' | 'process.importOutput' | 'process.deleteOutput'
>;

const done = (_: unknown): Record<string, never> => ({});

export const processMethods = (
  deps: UsageDeps & Parts<'launcher' | 'streams' | 'uploads' | 'people'>,
  rows: () => ProcessRow[],
): ProcessMethods & OptionalMethods['streamedInput'] & StoredOutputMethods => ({
  async 'process.start'({ program, args, stdinPath, ...request }, { signal }) {
    // A request that was accepted must not fail when it is repeated.
    if (!deps.launcher.knows(request))
      await deps.uploads.requireRoom(deps.people.accountOf(request.user)?.uid);
    const { pid, record } = await deps.launcher.start({
      ...request,
      signal,
      rights: taskRightsOf(request),
      argv: [program, ...args],
      stdinPath: stdinPath ?? undefined,
    });
    return { pid, node: record.node };
  },
  'process.list': () => measure(deps).then(() => fitted(rows())),
  'process.listEnded': ({ limit }) =>
    deps.table
      .ended()
      .slice(-limit)
      .reverse()
      .map((task) => task.row(deps.places)),
  'process.kill': ({ pid, signal }) => deps.tasks.kill(pid, signal),
  async 'process.wait'({ pid }, { signal }) {
    const task = deps.table.known(pid);
    await deps.tasks.wait(pid, signal);
    return deps.tasks.diagnosed(task, { isUrgent: true });
  },
  async 'process.output'(params, context) {
    const task = deps.table.known(params.pid);
    const { record, log } = task;
    const sent = await deps.streams.output(params, context);
    const result = { ...sent, ...(record.superseded && { superseded: task.supersededRanges }) };
    if (!record.keepsOutput) return result;
    return { ...result, storedBytes: Math.max(0, log.keptBytes - (log.end - result.nextOffset)) };
  },
  'process.readOutput': async ({ pid, offset }) => (await deps.table.logOf(pid)).readPiece(offset),
  async 'process.importOutput'({ pid, offset, personId = '' }, { body }) {
    return done(await deps.table.importOutput(pid, deps.people.table?.ofPerson(personId)?.uid, offset, body));
  },
  'process.deleteOutput': async ({ pid }) => done(await deps.table.deleteOutput(pid)),
  'process.acknowledge': (params) => done(deps.streams.acknowledge(params)),
  'process.detach': ({ pid }) => done(deps.streams.detach(pid)),
  'process.input': (params, { body }) => deps.streams.input(params, body),
  'process.awaitInputRoom': ({ pid }, { signal }) => deps.streams.awaitInputRoom(pid, signal).then(done),
});
