import { useErrorText } from '@/i18n/use-error-text';
import { type ErrorMessage, textsOf } from './errors';

/** The message and hint of an error that was stored with an operation. */
export function ErrorText({ error }: { error: ErrorMessage }) {
  return textsOf(error).map(useErrorText()).join(' ');
}
