/** Repairs of controlling terminals. Field numbers are from CRIU's fdinfo.proto and tty.proto. */
import { entriesOf, integerIn, messagesIn } from './criu-tables.js';
import { filesOf, namesOf, withNames } from './shared-files.js';

const TERMINAL = 19;
const DESCRIPTOR = { info: 2, nameId: 6 };
const INFO = { id: 1, session: 6, pty: 12, index: 1 };

/** The masters of the terminals that control a session. @param infos tty-info.img */
export function controllingMasters(
  files: Buffer,
  infos: Buffer,
): { nameId: number; session: number; index: number }[] {
  if (infos.length === 0) return [];
  const [names, byId] = [
    namesOf(files),
    new Map(entriesOf(infos).map((info) => [integerIn(info, INFO.id), info])),
  ];
  return filesOf(files, TERMINAL).flatMap((descriptor) => {
    const info = byId.get(integerIn(descriptor, DESCRIPTOR.info)) ?? [];
    const [nameId, session] = [integerIn(descriptor, DESCRIPTOR.nameId), integerIn(info, INFO.session)];
    if (session === 0 || !names.get(nameId)?.endsWith('/ptmx')) return [];
    return { nameId, session, index: integerIn(messagesIn(info, INFO.pty)[0] ?? [], INFO.index) };
  });
}

/**
 * Gives those masters the names by which native/host/criu-terminals.c knows them. It also turns /dev/tty into /dev/null where
 * CRIU has saved it as a plain device (criu-preload.c); `reopenings` has the plugin put it back.
 */
export function withTerminalNames(files: Buffer, infos: Buffer): Buffer {
  if (infos.length === 0) return files;
  const ofTerminals = new Set(filesOf(files, TERMINAL).map((each) => integerIn(each, DESCRIPTOR.nameId)));
  const names = new Map(
    controllingMasters(files, infos).map(({ nameId, index }) => [nameId, `/dev/pts/ptmx-${index}`]),
  );
  for (const [id, name] of namesOf(files))
    if (name === '/dev/tty' && !ofTerminals.has(id)) names.set(id, '/dev/null');
  return withNames(files, names);
}

/** @param facts from CRIU's plugin at the source @returns lines of `restore.repairs` */
export const reopenings = (facts: Record<string, string>): string[] =>
  Object.entries(facts).flatMap(([name, value]) => {
    const [, fd, pid] = /^\/dev\/tty as descriptor (\d+) of process (\d+)$/.exec(name) ?? [];
    return fd ? `tty ${pid} ${fd} ${value.split(' ').at(-1)}` : [];
  });
