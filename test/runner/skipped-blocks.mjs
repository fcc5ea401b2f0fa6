// The runner counts a skipped `describe` as one test. Here its tests are skipped one by one, so that the count is true.
let depth = 0;

export const isInSkippedBlock = () => depth > 0;

export function describeSkipped(name, body) {
  depth++;
  try {
    globalThis.describe(name, body);
  } finally {
    depth--;
  }
}
