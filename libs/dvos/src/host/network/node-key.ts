import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { type Localizable, msg } from '@drvs/contracts';
import { reasonOf } from '@drvs/drvmm-core/host';
import { writeDurably } from '@drvs/drvmm-core/storage';
import { execute, program } from '../programs.js';

const KEY_BYTES = 32;
/** What `ip` says of a kernel without the module. */
const UNSUPPORTED = /Unknown device type|not supported/;

/**
 * The node's WireGuard key. Its file exists from the first successful probe on, so that a restart of the agent, or a probe
 * that fails by chance, does not switch encryption off.
 */
export class NodeKey {
  publicKey: string | undefined;
  /** Why it has none, for `drvs node show`. */
  notes: Localizable[] = [];
  #privateKey = '';

  constructor(private readonly path: string) {
    this.#read();
  }

  get privateKey(): string {
    if (this.publicKey === undefined) throw new Error('this node has no WireGuard key');
    return this.#privateKey;
  }

  /** Never throws. It fetches `wg` if the kernel can use it. */
  async probe(): Promise<void> {
    try {
      await execute('unshare', ['--net', await program('ip'), 'link', 'add', 'type', 'wireguard']);
      await program('wg');
      if (this.publicKey === undefined)
        writeDurably(
          this.path,
          generateKeyPairSync('x25519').privateKey.export({ type: 'pkcs8', format: 'pem' }),
        );
    } catch (error) {
      const isUnsupported = UNSUPPORTED.test(reasonOf(error));
      if (isUnsupported) rmSync(this.path, { force: true });
      const cause = isUnsupported ? 'the kernel has no WireGuard' : reasonOf(error);
      if (!existsSync(this.path))
        this.notes = [msg`The private networks of DRVMs on this node are not encrypted: ${cause}.`];
    }
    this.#read();
  }

  /** A damaged key is replaced by the probe. Both encodings end with the raw key. */
  #read(): void {
    try {
      const key = createPrivateKey(readFileSync(this.path));
      const raw = (der: Buffer): string => der.subarray(-KEY_BYTES).toString('base64');
      this.#privateKey = raw(key.export({ type: 'pkcs8', format: 'der' }));
      this.publicKey = raw(createPublicKey(key).export({ type: 'spki', format: 'der' }));
    } catch {
      this.publicKey = undefined;
    }
  }
}
