import type { DrvsError, ErrorBody, Localizable } from '@drvs/contracts';

/** The error of one item in a response that reports on several. */
export function errorSummary(error: DrvsError): Omit<ErrorBody, 'field' | 'details'> {
  const { code, message, hint, texts } = error.toBody();
  return { code, message, ...(hint && { hint }), ...(texts && { texts }) };
}

/** The notices of an import, in English and for translation. */
export const noticeFields = (texts: Localizable[]): { notices: string[]; noticeTexts: Localizable[] } => ({
  notices: texts.map(String),
  noticeTexts: texts,
});
