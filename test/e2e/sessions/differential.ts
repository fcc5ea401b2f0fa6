// Each generated session runs undisturbed, and then with a move and a suspension. Both runs must see the same.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { succeed } from '../../support/drvm-files.js';
import { pythonSif } from '../../support/sif.js';
import { addPerson, SLOW_MS, stack, tokens } from '../interactive/site.js';
import { createDrvm, type Drvm, NODES, print, tally } from './drvm.js';
import { generateSession, PAUSES, type Session } from './generate.js';
import { expectDifferentDevices, VIEW_NODES } from './pool-views.js';
import { SessionRun } from './session-run.js';

const { SESSIONS_SEED = '1', SESSIONS_COUNT, SESSIONS_ONLY, SESSIONS_STEPS } = process.env;

const MIN_MOVED_SHARE = 0.95;
/** Tasks with locks move one at a time, so a second DRVM keeps the processors busy. */
const MAX_DRVMS = 2;
/** The sessions of a batch share a suspension. */
const BATCH_SIZE = 8;
const PEOPLE = ['ana', 'beto', 'carla', 'dario'];
/** A slice has room for two jobs, and a person has one login. */
const MAX_IN_BATCH = { task: BATCH_SIZE, job: 2, ssh: PEOPLE.length };
const MAX_DIFFERENT_LINES = 3;

function chosenSessions(count: number, isOnViews: boolean): Session[] {
  const numbers = SESSIONS_ONLY?.split(',').map(Number) ?? [...Array(Number(SESSIONS_COUNT ?? count)).keys()];
  if (![Number(SESSIONS_SEED), ...numbers].every(Number.isInteger))
    throw new Error('SESSIONS_SEED takes an integer, and SESSIONS_ONLY integers separated by commas.');
  const given = SESSIONS_STEPS?.split('|').map((text) => text.trim().split(/\s*;\s*/)) ?? [];
  for (const steps of given)
    while (steps.filter((step) => step === 'pause').length < PAUSES) steps.push('pause');
  return numbers
    .map((number) => generateSession(Number(SESSIONS_SEED), number, isOnViews))
    .map((session, index) => ({ ...session, steps: given[index % given.length] ?? session.steps }));
}

function batchesOf(sessions: Session[]): Session[][] {
  const kindOf = ({ form }: Session) => form.split(' ')[0];
  const hasRoom = (batch: Session[], kind: string) =>
    batch.length < BATCH_SIZE && batch.filter((other) => kindOf(other) === kind).length < MAX_IN_BATCH[kind];
  const batches = [];
  for (const session of sessions) {
    const batch = batches.find((batch) => hasRoom(batch, kindOf(session)));
    if (batch) batch.push(session);
    else batches.push([session]);
  }
  return batches;
}

/** @returns the runs whose tasks an error names, each with its part of the message; if it names none, all */
function blame(runs: SessionRun[], message: string): [SessionRun, string][] {
  const parts = message.split(/; (?=(?:task|process) \d+ )/);
  const named = runs
    .map((run) => [run, parts.find((part) => /(?:task|process) (\d+)/.exec(part)?.[1] === String(run.pid))])
    .filter(([, part]) => part);
  return named.length > 0 ? named : runs.map((run) => [run, message]);
}

/** A run that prevents the suspension is taken out, so that the others still get theirs. */
async function suspendAndResume(drvm: Drvm, runs: SessionRun[]): Promise<void> {
  const paused = () => runs.filter((run) => run.isPaused);
  for (;;) {
    await Promise.all(runs.filter((run) => !run.isPaused).map((run) => run.endTask()));
    if (paused().length === 0) return;
    const refusal = await drvm.attempt('suspend');
    if (!refusal) break;
    for (const [run, reason] of blame(paused(), refusal)) {
      run.refusals.push(`suspension: ${reason}`);
      await run.finish();
    }
  }
  const failure = await drvm.attempt('resume');
  if (!failure) {
    const postponed = (await drvm.tasks()).filter(({ command }) => command.includes('can resume it'));
    for (const run of paused()) run.failure = postponed.find(({ pid }) => pid === run.pid)?.command;
    return;
  }
  for (const run of paused()) run.failure = `cannot resume: ${failure}`;
  await succeed(stack, `drvms/${drvm.name}/stop`);
  await succeed(stack, `drvms/${drvm.name}/start`);
}

function differences(expected: string[], seen: string[]): string[] {
  return [...Array(Math.max(expected.length, seen.length)).keys()]
    .filter((at) => expected[at] !== seen[at])
    .slice(0, MAX_DIFFERENT_LINES)
    .flatMap((at) => {
      const pause = expected.slice(0, at + 1).findLast((line) => line.startsWith('after pause'));
      return [`- ${expected[at] ?? ''}  (${pause ?? 'at the start'})`, `+ ${seen[at] ?? ''}`];
    });
}

const describeSession = ({ number, form, line, logsOut, steps }: Session) =>
  `SESSIONS_SEED=${SESSIONS_SEED} SESSIONS_ONLY=${number}, ${form}${logsOut ? ' with logout' : ''}: ${line}\n  ${steps.join('; ')}`;

async function judge(run: SessionRun, expected: string[]) {
  const seen = await run.finish();
  const { session, refusals, failure } = run;
  const harms = failure ? [failure, `last report: ${seen.at(-1)}`] : differences(expected, seen);
  const verdict = harms.length > 0 ? 'harmed' : refusals.length > 0 ? 'stayed' : 'moved';
  if (verdict !== 'moved')
    print([`${verdict.toUpperCase()} ${describeSession(session)}`, ...refusals, ...harms].join('\n  '));
  await run.endTask();
  return { number: session.number, verdict, refusals };
}

/** Runs the session undisturbed, then again with a move at its first pause, as far as its second. */
async function runAndMove(drvm: Drvm, session: Session, user: string) {
  const [plain, run] = ['plain', 'moved'].map(
    (name) => new SessionRun(session, drvm, user, `${name}-${session.number}`),
  );
  await plain.start();
  const expected = await plain.finish();
  if (plain.failure || expected.slice(-3).join() !== 'complete,exit code 0,printed: the report')
    run.failure = `even the undisturbed run fails: ${plain.failure ?? ''}\n${expected.join('\n')}`;
  if (run.failure) await plain.endTask();
  await run.start();
  const refusal = run.isPaused && (await drvm.move(run.pid));
  if (refusal) run.refusals.push(`move: ${refusal}`);
  await run.advance();
  return { run, expected };
}

async function runBatch(drvm: Drvm, batch: Session[]) {
  const people = [...PEOPLE];
  const pairs = await Promise.all(
    batch.map((session) => runAndMove(drvm, session, session.form.startsWith('ssh') && people.shift())),
  );
  await suspendAndResume(
    drvm,
    pairs.map(({ run }) => run),
  );
  return Promise.all(pairs.map(({ run, expected }) => judge(run, expected)));
}

/** `isOnViews` needs `setUpPoolViews`. */
export function differentialTests({ count = 500, isPersonal = false, isOnViews = false } = {}) {
  const sessions = chosenSessions(count, isOnViews);
  const batches = batchesOf(sessions);
  let drvms: Drvm[] = [];

  beforeAll(async () => {
    await Promise.all(PEOPLE.filter((name) => !tokens[name]).map((name) => addPerson(name)));
    const image = isPersonal ? pythonSif() : undefined;
    drvms = await Promise.all(
      batches
        .slice(0, MAX_DRVMS)
        .map((_, index) =>
          createDrvm(
            `${isPersonal ? 'personal' : 'sessions'}-${index}`,
            image,
            isOnViews ? VIEW_NODES : NODES,
          ),
        ),
    );
  }, SLOW_MS);
  afterAll(() => Promise.all(drvms.map((drvm) => drvm.delete())), SLOW_MS);

  if (isOnViews)
    test('find another device number of /home on each node', () => expectDifferentDevices(drvms[0]), SLOW_MS);

  test(
    'are never harmed by a move and a suspension, and at least 95 % move',
    async () => {
      const began = Date.now();
      const results = [];
      const having = (wanted: string) => results.filter(({ verdict }) => verdict === wanted);
      await Promise.all(
        drvms.map(async (drvm) => {
          while (batches.length > 0) {
            results.push(...(await runBatch(drvm, batches.shift())));
            const counts = ['moved', 'stayed', 'harmed'].map(
              (verdict) => `${having(verdict).length} ${verdict}`,
            );
            print(
              `${results.length} of ${sessions.length} sessions in ${Math.round((Date.now() - began) / 1_000)} s: ${counts.join(', ')}`,
            );
          }
        }),
      );
      for (const line of tally(results.flatMap(({ refusals }) => refusals))) print(line);
      expect(having('harmed').map(({ number }) => number)).toEqual([]);
      expect(having('moved').length / sessions.length).toBeGreaterThanOrEqual(MIN_MOVED_SHARE);
    },
    SLOW_MS + sessions.length * 15_000,
  );
}
