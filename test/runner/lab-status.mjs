// What `./drvs test --lab --status` prints.

/** A part has the first of these states that one of its files has. */
const STATES = ['failed', 'skipped', 'missing', 'stale', 'passed'];

/**
 * @param {import('./lab-record.mjs').LabRecord} record
 * @param {Record<string, string[]>} filesByPart
 * @param {string} [since] as in `LabRecord.statusOf`
 * @returns {{ lines: string[], isComplete: boolean }}
 */
export function labStatus(record, filesByPart, since) {
  const entries = record.entries();
  const lines = [row('part', 'state', 'files', 'minutes', 'commits')];
  let passedParts = 0;
  for (const [part, names] of Object.entries(filesByPart)) {
    const files = names.map((name) => ({ name, ...entries.get(name), ...record.statusOf(name, since) }));
    const open = files.filter(({ state }) => state !== 'passed');
    const recorded = files.filter(({ commit }) => commit !== undefined);
    const minutes = recorded.reduce((sum, { seconds = 0 }) => sum + seconds, 0) / 60;
    lines.push(
      row(
        part,
        STATES.find((state) => files.some((file) => file.state === state)),
        `${files.length - open.length}/${files.length}`,
        recorded.length === 0 ? '' : minutes.toFixed(1),
        [...new Set(recorded.map(({ commit }) => commit))].join(' '),
      ),
    );
    if (recorded.length > 0)
      for (const { name, state, reason } of open)
        lines.push(`  ${name}: ${state}${reason ? `, ${reason}` : ''}`);
    if (open.length === 0) passedParts++;
  }
  const parts = Object.keys(filesByPart).length;
  return { lines: [...lines, `${passedParts} of ${parts} parts passed`], isComplete: passedParts === parts };
}

const row = (part, state, files, minutes, commits) =>
  `${part.padEnd(12)} ${state.padEnd(8)} ${files.padStart(6)} ${minutes.padStart(8)}  ${commits}`.trimEnd();
