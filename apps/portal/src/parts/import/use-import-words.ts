import { asError } from '@/graphql/operation-failure';
import { useErrorWords } from '../use-error-words';
import { useWords } from '../use-words';

export interface RowError {
  code?: string;
  message: string;
  hint?: string | null;
}

/** For the imports whose rows have their error as separate fields. */
export const withRowError = <Row extends { error?: string | null; hint?: string | null }>({
  error,
  hint,
  ...row
}: Row) => ({
  ...row,
  error: error ? { message: error, hint } : null,
});

export function useImportWords() {
  const inWords = useErrorWords();
  const { phrase } = useWords();
  return {
    error: (error: RowError): string => {
      const { title, more } = inWords(asError(error));
      return [`${title}.`, ...more].join(' ');
    },
    notice: phrase,
  };
}
