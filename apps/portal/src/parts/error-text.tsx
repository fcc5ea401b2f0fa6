import { useErrorText } from '@/i18n/use-error-text';

/** The message and hint of an error that was stored with an operation. */
export function ErrorText({
  error: { message, hint },
}: {
  error: { message: string; hint?: string | null };
}) {
  const translate = useErrorText();
  return hint ? `${translate(message)} ${translate(hint)}` : translate(message);
}
