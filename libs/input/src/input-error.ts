import type { Localizable } from '@drvs/contracts/localizable';

export type InputFault =
  | 'NotANumber'
  | 'AmbiguousNumber'
  | 'NotWhole'
  | 'NotCpu'
  | 'CpuTooFine'
  | 'NotASize'
  | 'NoUnit'
  | 'NotABandwidth'
  | 'NotADuration'
  | 'NotATime'
  | 'AmbiguousTime'
  | 'ImpossibleTime'
  | 'UnreadableFile'
  | 'FileTooLarge';

/** Input that cannot be understood, or only by guessing. The portal translates `fault`; the CLI and API show the texts. */
export class InputError extends Error {
  override readonly name = 'InputError';
  readonly hint: string;
  readonly texts: { message: Localizable; hint: Localizable };

  constructor(
    readonly fault: InputFault,
    message: Localizable,
    hint: Localizable,
  ) {
    super(String(message));
    this.hint = String(hint);
    this.texts = { message, hint };
  }
}

/** Longer than any amount or date. Checked first, so that no pattern meets a long text. */
export const MAX_VALUE_LENGTH = 100;

export const quoted = (text: string): string =>
  `"${text.length > MAX_VALUE_LENGTH ? `${text.slice(0, MAX_VALUE_LENGTH).toWellFormed()}…` : text}"`;
