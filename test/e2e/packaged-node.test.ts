/** What an agent from the Debian package offers when it first connects, on a good host and on faulty ones. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describeKind } from '@drvs/contracts';
import { initPool } from '@drvs/drvmm-core/storage';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { readKinds } from '../../apps/node-agent/src/data-folder.js';
import { ApiPeer } from '../../apps/node-agent/src/testing/api-peer.js';
import { isInstalled } from '../support/installed-programs.js';
import { packagedPrograms, startPackagedAgent } from '../support/packaged-agent.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';

const WITHIN_MS = 300_000;

(isInstalled('micromamba') ? describeAsRoot : describeWith('micromamba'))('a packaged agent', () => {
  let folder: string;
  let packaged: string;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'drvs-packaged-'));
    packaged = await packagedPrograms(folder);
    mkdirSync(join(folder, 'pool'), { mode: 0o755 });
    initPool(join(folder, 'pool'));
  }, WITHIN_MS);
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  /** @param scripts programs that come first in its PATH */
  async function firstReport(scripts: Record<string, string>, prelude?: string) {
    const bin = mkdtempSync(join(folder, 'bin-'));
    const data = `${bin}-data`;
    for (const [name, text] of Object.entries(scripts))
      writeFileSync(join(bin, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    const api = await ApiPeer.start();
    api.tokens.add('one-time');
    const env = {
      PATH: `${bin}:${process.env.PATH}`,
      DRVS_PACKAGED_PROGRAMS: packaged,
      DRVS_API_URL: api.url,
      DRVS_ENROL_TOKEN: 'one-time',
      DRVS_NODE_NAME: 'node1',
      DRVS_DATA: data,
      DRVS_POOL: join(folder, 'pool'),
      DRVS_OFFER_DISK_GIB: '1',
    };
    const agent = startPackagedAgent(folder, env, prelude);
    try {
      await api.connected();
      const kinds = Object.fromEntries(readKinds(data).map((each) => [each.kind, describeKind(each)]));
      const { result } = await api.call('node.diagnose', {});
      return { kinds, checkpoints: result.checkpoints, programs: readdirSync(agent.programs) };
    } finally {
      await agent.stop();
      await api.close();
    }
  }

  /** Replaces the host's copies of a program with the one that comes first in PATH. */
  const replacing = (name: string): string =>
    `for path in /usr/local/bin/${name} /usr/bin/${name}; do [ ! -e $path ] || mount --bind "$(command -v ${name})" $path; done`;

  test(
    'has saved and restored a container without a compiler or a download, and refuses an old QEMU',
    async () => {
      const { kinds, checkpoints, programs } = await firstReport(
        { cc: 'exit 1', 'apt-get': 'exit 1', 'qemu-system-x86_64': 'echo QEMU emulator version 6.2.0' },
        `${replacing('cc')}; ${replacing('qemu-system-x86_64')}`,
      );
      expect(kinds.linux).toBe('offered');
      expect(checkpoints).toMatchObject({ status: 'ok', detail: 'a process was saved and restored' });
      expect(programs.filter((name) => /^(runc|gcc|criu-forky)/.test(name))).toEqual([]);
      expect(kinds.vm).toMatch(/^not offered: .*is version 6\.2\.0, older than 7\.2\. Install QEMU 7\.2/);
    },
    WITHIN_MS,
  );

  test(
    'does not offer linux when runc starts no container',
    async () => {
      const runc = `case "$*" in *' run '*) exit 3 ;; esac; exec ${packaged}/runc/bin/runc "$@"`;
      const { kinds } = await firstReport({ runc });
      expect(kinds.linux).toMatch(
        /^not offered: a trial container did not start \(runc run failed: exit 3\)/,
      );
      expect(kinds.mol).toBe('offered');
    },
    WITHIN_MS,
  );

  test(
    'offers linux without moves when CRIU fails its trial',
    async () => {
      const criu = join(packaged, 'criu-forky/usr/sbin/criu');
      const { kinds, checkpoints } = await firstReport({ criu: 'exit 1' }, `mount --bind /bin/false ${criu}`);
      expect(kinds.linux).toMatch(
        /^offered\. Tasks of linux DRVMs cannot migrate here: .*the package's CRIU: /,
      );
      expect(checkpoints?.status).toBe('failed');
    },
    WITHIN_MS,
  );
});
