import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { describeAsRoot } from '../../../../../test/support/requirements.js';
import { MEASURE_OWNERS, measurementOf } from './home-owners.js';

describeAsRoot('the measurement of /home', () => {
  test('charges blocks to their owners in any folder, and adds up to what du finds', () => {
    const folder = mkdtempSync(join(tmpdir(), 'drvs-owners-'));
    const sh = (script) =>
      execFileSync('sh', ['-c', script, 'sh', folder], { cwd: folder, encoding: 'utf8' });
    try {
      expect(() => sh(`exec 2>&-; ${MEASURE_OWNERS}`)).toThrow('Command failed');
      sh(`set -e; mkdir -p home/ana home/shared; cd home
        fallocate -l 3M ana/data; ln ana/data shared/link; truncate -s 1T ana/holes; ln -s /usr ana/usr
        fallocate -l 2M "$(printf 'shared/odd\\n7 9999999 f 1 1\\377')"
        chown -hR 5000 ana; chown 4000000000 shared/odd*`);
      const { usedBytes, files, owners } = measurementOf(sh(MEASURE_OWNERS));
      const sizes = Object.fromEntries(
        owners.map(({ owner, bytes }) => [owner, Math.round(bytes / 2 ** 20)]),
      );
      expect(sizes).toEqual({ 0: 0, 5000: 3, 4000000000: 2 });
      expect(usedBytes).toBe(Number.parseInt(sh('du -sxB1 home'), 10));
      expect(files).toBe(Number.parseInt(sh('du -sx --inodes home'), 10));
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});
