import type { NotificationData } from '@mantine/notifications';
import type { CombinedError } from 'urql';
import type { Locale } from '@/i18n/locales';
import { useErrorWords } from './use-error-words';

/** No component renders a notice: hence the language is read from the document. */
const CLOSE: Record<Locale, string> = { en: 'Close', es: 'Cerrar' };

/**
 * A failed action, shown beside what the user was doing; nothing typed is lost.
 * @param cause the API's refusal, or the reason in a response that reports a failure
 */
export function notifyFailure(title: string, cause: CombinedError | string): void {
  const message = typeof cause === 'string' ? cause : <Failure error={cause} />;
  show({ color: 'red', title, message, autoClose: 15_000 });
}

/** Awaits a request, then shows its error under the title `failed`, or else the notice `done`, if any. */
export async function notifyOutcome(
  request: Promise<{ error?: CombinedError }>,
  failed: string,
  done?: string,
): Promise<void> {
  const { error } = await request;
  if (error) notifyFailure(failed, error);
  else if (done) notifyDone(done);
}

function Failure({ error }: { error: CombinedError }) {
  const { title, more } = useErrorWords()(error);
  return [title, ...more].join(' ');
}

/** A warning stays until it is closed. */
export function notifyWarning(message: string): void {
  show({ color: 'yellow', message, autoClose: false });
}

export function notifyDone(title: string, message = ''): void {
  show({ color: 'teal', title, message, autoClose: 5_000 });
}

/** The library is loaded with the first notification. */
function show(notice: NotificationData): void {
  const closeButtonProps = { 'aria-label': CLOSE[document.documentElement.lang as Locale] };
  void import('@mantine/notifications').then(({ notifications }) =>
    notifications.show({ closeButtonProps, ...notice }),
  );
}
