/** Parsers for what people type. This entry has no dependencies; `@drvs/input/files` and `@drvs/input/tables` read files. */
export {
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
export { suggestName } from './spelling.js';
