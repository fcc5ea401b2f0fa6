import { ARCHITECTURE, otherPlatform } from '../manifests.js';
import { refusal, shown } from './budget.js';
import type { Spool } from './spool.js';
import type { Node, Tree } from './tree.js';

/** By the `e_machine` field of an ELF header. */
const MACHINES: Partial<Record<number, string>> = {
  3: '386',
  21: 'ppc64le',
  22: 's390x',
  40: 'arm',
  62: 'amd64',
  183: 'arm64',
  243: 'riscv64',
};

/** Refuses a root in which nothing could run here. A tarball names no architecture, so its programs decide. */
export function checkRoot(tree: Tree, spool: Spool): void {
  const names = [...tree.root.children.keys()];
  if (names.length === 0) throw refusal('the image is empty');
  const isWrapped = ['etc', 'usr', 'oci-layout'].some((inner) => tree.find(`${names[0]}/${inner}`));
  if (names.length === 1 && names[0] !== 'usr' && isWrapped) {
    throw refusal(
      `everything in the archive is inside the folder ${shown(names[0]!)}`,
      "Archive that folder's contents: `tar -C FOLDER -cf image.tar .`",
    );
  }
  const shell = architectureOf(tree.find('bin/sh'), spool);
  let found = shell;
  if (shell === undefined) {
    for (const [, node] of tree.entries()) {
      found = architectureOf(node, spool) ?? found;
      if (found === ARCHITECTURE) break;
    }
  }
  if (found !== undefined && found !== ARCHITECTURE) throw otherPlatform(`linux/${found}`);
}

function architectureOf(node: Node | undefined, spool: Spool): string | undefined {
  if (node?.type !== 'file' || !node.isExecutable) return undefined;
  const header = spool.read(node, 20);
  if (header.length < 20 || header.toString('latin1', 0, 4) !== '\x7fELF') return undefined;
  const machine = header[5] === 2 ? header.readUInt16BE(18) : header.readUInt16LE(18);
  return MACHINES[machine] ?? `ELF machine ${machine}`;
}
