import { statSync } from 'node:fs';
import { join } from 'node:path';
import { RpcPeer } from '@drvs/contracts';
import { connectSocket, SocketPipe } from '@drvs/drvmm-core/pipes';
import { afterEach, expect, jest, test } from '@jest/globals';
import {
  ANA,
  GROUP,
  hostId,
  NUMBER,
  PersonalDrvm,
  SERVER_MAIN,
} from '../../../../../test/support/personal-drvm.js';
import { describeAsRoot } from '../../../../../test/support/requirements.js';
import { HomeServer } from '../host/home-server.js';
import { PersonalFiles } from './personal-files.js';

jest.setTimeout(120_000);

const path = '/home/ana/notes';
let lab: PersonalDrvm;
let server: HomeServer;
let socket: string;
let files: PersonalFiles;
let throughAgent: Set<string>;

function start({ hasSocket = true } = {}) {
  lab = new PersonalDrvm().layOut();
  socket = join(lab.folder, 'files');
  server = new HomeServer(SERVER_MAIN, hasSocket ? socket : '');
  throughAgent = new Set();
  files = new PersonalFiles((_service, { uid, ...request }, { body, onChunk }) => {
    throughAgent.add(request.method);
    const ids = { uid: hostId(uid), gid: GROUP, groups: [] };
    return server.call(
      { folder: lab.folder, number: NUMBER },
      { ...request, ids, homeGiB: 1 },
      { body, chunk: onChunk },
    );
  }, false);
}

async function writeAndRead(text) {
  await files.filesOf(2_000)['file.write']({ path }, { body: Buffer.from(text) });
  expect(String(Buffer.from((await files.filesOf(2_000)['file.read']({ path }, {})).body))).toBe(text);
  expect(statSync(join(lab.folder, path)).uid).toBe(ANA.uid);
}

describeAsRoot('The contents of personal files', () => {
  afterEach(() => {
    server.close();
    lab[Symbol.dispose]();
  });

  test('bypass the agent, with the rights of their person and only with a grant', async () => {
    start();
    await writeAndRead('hers');
    await expect(files.filesOf(2_001)['file.read']({ path }, {})).rejects.toMatchObject({
      details: { reason: 'permission-denied' },
    });
    expect([...throughAgent]).toEqual(['file.grant']);
    expect([statSync(socket).uid, statSync(socket).mode & 0o022]).toEqual([GROUP, 0]);
    const peer = new RpcPeer(new SocketPipe(await connectSocket(socket)));
    await expect(peer.call('call', { method: 'file.read', params: { path }, ids: ANA })).rejects.toThrow(
      'grant',
    );
    peer.close();
  });

  test('arrive after the file server has ended', async () => {
    start();
    await writeAndRead('first');
    const socketOfTest = (await connectSocket(socket)).resume();
    server.close();
    await new Promise((resolve) => socketOfTest.on('close', resolve));
    await writeAndRead('second');
  });

  test('pass through an agent of 0.4.0', async () => {
    start({ hasSocket: false });
    await writeAndRead('hers');
    expect([...throughAgent]).toEqual(['file.grant', 'file.write', 'file.read']);
  });
});
