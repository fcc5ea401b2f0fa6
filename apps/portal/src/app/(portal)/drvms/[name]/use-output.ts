import { useEffect, useState } from 'react';
import { type CombinedError, useClient } from 'urql';
import { OutputSubscription } from '@/graphql/drvm';

/** Characters kept on the page; the DRVM keeps more, `drvs logs` shows it. */
const KEPT_CHARACTERS = 64 * 1024;
const RETRY_MS = 2_000;
const REDRAW_MS = 100;

interface Output {
  text: string;
  /** Some of the output is not in `text`. */
  isPartial: boolean;
  exitCode: number | null;
  signal: string | null;
  error?: CombinedError;
}

const EMPTY: Output = { text: '', isPartial: false, exitCode: null, signal: null };

/** Follows the output of a process. After a lost connection it resumes at the next byte. */
export function useOutput(drvm: string, pid: number): Output {
  const client = useClient();
  const [shown, setShown] = useState(EMPTY);

  useEffect(() => {
    let output = EMPTY;
    let next = 0;
    let retry: ReturnType<typeof setTimeout> | undefined;
    let redraw: ReturnType<typeof setTimeout> | undefined;
    let subscription: { unsubscribe(): void } | undefined;
    const update = (changes: Partial<Output>): void => {
      output = { ...output, error: undefined, ...changes };
      redraw ??= setTimeout(() => {
        redraw = undefined;
        setShown(output);
      }, REDRAW_MS);
    };
    const follow = (): void => {
      subscription?.unsubscribe();
      retry = undefined;
      subscription = client
        .subscription(OutputSubscription, { drvm, pid, offset: next })
        .subscribe(({ data, error, hasNext }) => {
          if (output.exitCode !== null || retry !== undefined) return;
          // A reconnected socket replays the subscription, and urql repeats the last result when it completes.
          const isRepeated = data && data.output.offset < next;
          if (error) update({ error });
          else if (data && !isRepeated) {
            const { offset, nextOffset, exitCode = null, signal = null } = data.output;
            const text = output.text + data.output.text;
            const isPartial = output.isPartial || offset > next || text.length > KEPT_CHARACTERS;
            next = nextOffset;
            update({ text: text.slice(-KEPT_CHARACTERS), isPartial, exitCode, signal });
            if (exitCode !== null) return;
          }
          if (error || !hasNext) retry = setTimeout(follow, RETRY_MS);
          else if (isRepeated) retry = setTimeout(follow);
        });
    };
    follow();
    return () => {
      clearTimeout(retry);
      clearTimeout(redraw);
      subscription?.unsubscribe();
    };
  }, [client, drvm, pid]);

  return shown;
}
