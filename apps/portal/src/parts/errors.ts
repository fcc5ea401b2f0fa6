import type { Localizable } from '@drvs/contracts/localizable';
import type { CombinedError } from 'urql';
import type { Locale } from '@/i18n/locales';

/** An error's message and hint in English, and for translation if either has values. */
export interface ErrorMessage {
  message: string;
  hint?: string | null;
  texts?: { message: Localizable; hint?: Localizable | null } | null;
}

/** The message, then the hint if there is one. */
export function textsOf(error: ErrorMessage): Localizable[] {
  const { message, hint } = error.texts ?? error;
  return hint ? [message, hint] : [message];
}

export const inSentences = (texts: readonly string[]): string =>
  texts.map((text) => (/[.!?`]$/.test(text) ? text : `${text}.`)).join(' ');

/** An error from the API: a stable code, what happened, what to do. */
export interface ApiError extends ErrorMessage {
  code: string;
  /** The part of the request that was refused. */
  field?: string;
  details?: object;
  requestId?: string | null;
}

/** Also shown in notifications, outside any component; hence the language is read from the document. */
const AWAY: Record<Locale, Omit<ApiError, 'code'>> = {
  en: {
    message: 'The API is not responding',
    hint: 'DRVMs keep running without it. Check it with ./drvs status, or try again in a moment.',
  },
  es: {
    message: 'La API no responde',
    hint: 'Las DRVM siguen funcionando sin ella. Revísela con ./drvs status, o reintente en un momento.',
  },
};

export const errorCode = (error: CombinedError): string => toApiError(error).code;

export function toApiError(error: CombinedError | ApiError): ApiError {
  if (!('graphQLErrors' in error)) return error;
  const first = error.graphQLErrors[0];
  if (first) {
    const { code, hint, texts, field, details } = first.extensions as Partial<ApiError>;
    const requestId = (error.response as Partial<Response> | undefined)?.headers?.get('x-request-id');
    return { code: code ?? 'Internal', message: first.message, hint, texts, field, details, requestId };
  }
  const status = (error.response as Response | undefined)?.status;
  if (status === 401) return { code: 'NotAuthenticated', message: error.message };
  return { code: 'ApiAway', ...AWAY[document.documentElement.lang as Locale] };
}

export const isSuspension = (error: CombinedError | undefined): boolean =>
  !!error && (toApiError(error).details as { reason?: string } | undefined)?.reason === 'suspended';
