import type { OperationView } from '@drvs/contracts';
import { bodyOf, Failure, type FailureBody } from '../failure.js';
import { onOneLine } from '../output/table.js';
import { assertSucceeded, type Shell } from '../shell.js';
import { noteWarnings } from './warnings.js';

interface Outcome {
  name: string;
  /** Null if the request was refused. */
  operation: OperationView | null;
  error: FailureBody | null;
}

/**
 * Starts an operation for each DRVM, then waits for all. A failure does not keep the others from running.
 * @param done what is printed after the name of each that succeeded
 * @throws Failure after the report, if any failed
 */
export async function operateEach(
  shell: Shell,
  names: readonly string[],
  begin: (name: string) => Promise<OperationView>,
  done: string,
  wait: boolean,
): Promise<void> {
  const outcomes = [...new Set(names)].map((name): Outcome => ({ name, operation: null, error: null }));
  for (const outcome of outcomes) {
    try {
      outcome.operation = await begin(outcome.name);
    } catch (thrown) {
      outcome.error = bodyOf(thrown);
    }
  }
  for (const outcome of outcomes) {
    if (!wait || outcome.operation === null) continue;
    try {
      outcome.operation = await shell.awaitEnd(outcome.operation);
      assertSucceeded(outcome.operation);
      noteWarnings(shell, outcome.operation.result, `${outcome.name}: `);
    } catch (thrown) {
      outcome.error = bodyOf(thrown);
    }
  }
  const lineOf = ({ name, operation }: Outcome): string =>
    wait ? `${name} ${done}\n` : `${operation?.id}\n`;
  shell.result(outcomes, () =>
    outcomes
      .filter(({ error }) => error === null)
      .map(lineOf)
      .join(''),
  );
  const failed = outcomes.flatMap(({ name, error }) => (error === null ? [] : [{ name, ...error }]));
  if (failed.length === 0) return;
  if (!shell.isJson)
    for (const { name, message, hint = '' } of failed)
      shell.note(onOneLine(`${name}: ${message}. ${hint}`.trim()));
  const failedNames = failed.map(({ name }) => name);
  throw new Failure(
    'OperationFailed',
    `${failed.length} of ${outcomes.length} failed: ${failedNames.join(', ')}`,
    {
      hint: 'The others are unaffected. Repeat the command for those that failed.',
      details: { failed: failedNames },
    },
  );
}
