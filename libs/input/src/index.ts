/** Parsers for what people type. This entry has no dependencies; tables are in `@drvs/input/tables`, to be loaded on demand. */
export {
  type AmountOptions,
  parseCpu,
  parseDiskGiB,
  parseDiskMiB,
  parseDurationSeconds,
  parseMemoryMiB,
  parseNetworkMbps,
} from './amounts.js';
export { looksLikeDate, parseEnd, parseInstant, parseStart } from './dates.js';
export { InputError } from './input-error.js';
export { parseNumber, parsePercent, parseWholeNumber } from './numbers.js';
export { parseSources, withSources } from './port-sources.js';
export { SettingsError, SettingsFile } from './settings-file.js';
export { suggestName } from './spelling.js';
export { decodeText, parseJsonFile } from './text-files.js';
