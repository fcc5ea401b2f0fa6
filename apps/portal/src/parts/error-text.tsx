import { useErrorText } from '@/i18n/use-error-text';
import { type ErrorMessage, inSentences, textsOf } from './errors';

/** The message and hint of an error that was stored with an operation. */
export function ErrorText({ error }: { error: ErrorMessage }) {
  const texts = textsOf(error).map(useErrorText());
  return texts.length > 1 ? inSentences(texts) : texts[0];
}
