import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { programsFolder } from '@drvs/drvmm-core/host';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../../../../../test/support/requirements.js';
import { makeFolder } from '../../supervisor/host/slice-folder.js';
import { hostUid } from '../../supervisor/host/spec.js';
import { lenderCommand } from '../qemu/command-line.js';
import { Jails } from './jails.js';

jest.setTimeout(180_000);

const NAME = 'j0123456789';
const SPEC = { drvmId: 'lab', dvos: 'vm', linux: { number: 1 }, limits: { memoryMiB: 512 } };
/** Acts as a QEMU that is preempted between bind(2) and listen(2). */
const SLOW_SERVER = `socket S, AF_UNIX, SOCK_STREAM, 0; bind S, pack_sockaddr_un "/sockets/${NAME}.main" or die;
sleep 1; listen S, 1; accept C, S; print C "ready"; close C; sleep`;

function jailTests() {
  let folder: string;
  let jails: Jails;

  async function greetingOf(command) {
    await jails.start({ name: NAME, command, memoryMiB: 64 });
    return text(connect(join(folder, 'sockets', `${NAME}.main`)).end());
  }

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'drvs-jails-'));
    mkdirSync(programsFolder(), { recursive: true });
    for (const name of ['jails', 'root', 'guest', 'applications', 'drvms/lab/home', 'drvms/lab/work'])
      mkdirSync(join(folder, name), { recursive: true });
    makeFolder(join(folder, 'sockets'), 0o700, hostUid(SPEC));
    writeFileSync(join(folder, 'drvms/lab/image'), '');
    const group = () => ({ create() {}, set() {}, usage: () => ({}) });
    const node = {
      pool: { pathOf: (id) => join(folder, 'drvms', id) },
      hierarchies: { tree: { group }, remove() {} },
    };
    jails = new Jails(folder, node, () => SPEC);
  });
  afterEach(async () => {
    await jails.kill(NAME);
    rmSync(folder, { recursive: true });
  });

  test('of a process that is slow to listen', async () => {
    expect(await greetingOf(['perl', '-MSocket', '-e', SLOW_SERVER])).toBe('ready');
  });

  test('of a lender, whose socket is renamed', async () => {
    expect(await greetingOf(lenderCommand({ name: NAME, index: 0 }, 1))).toMatch(/^NBDMAGIC/);
  });
}

describeWith('qemu')('A jail', () => describeAsRoot('accepts a connection right after the start', jailTests));
