import { createPrivateKey, createPublicKey, hash } from 'node:crypto';
import { DrvsError, type Localizable, msg } from '@drvs/contracts';
import ssh2, { type ParsedKey } from 'ssh2';

const MIN_RSA_BITS = 2_048;
const KEY_LINE = /^(?:ssh|ecdsa)-[\w-]+[ \t]+(?<base64>[A-Za-z0-9+/]+={0,2})(?:[ \t]+(?<comment>.*))?$/;
const KEY_BLOCK =
  /^---- BEGIN SSH2 PUBLIC KEY ----\n(?:Comment: "?(?<comment>.*?)"?\n)?(?<base64>[A-Za-z0-9+/=\n]+)---- END SSH2 PUBLIC KEY ----$/;
/** Of an Ed25519 key, up to its seed (RFC 8410). */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex');

/** As `ssh-keygen -l` prints it. */
export const sshFingerprint = (blob: Uint8Array): string =>
  `SHA256:${hash('sha256', blob, 'base64').replace(/=+$/, '')}`;

const invalid = (message: Localizable, hint: string): DrvsError =>
  new DrvsError('InvalidInput', message, { hint, field: 'key' });

/** One key in OpenSSH's format, or in that of RFC 4716, which PuTTY saves. @throws DrvsError InvalidInput */
export function readPublicKey(input: string): { type: string; fingerprint: string; comment: string } {
  const text = input.trim().replace(/\r\n?/g, '\n');
  if (/PRIVATE KEY|^PuTTY-User-Key/.test(text))
    throw invalid(
      'this is a private key; it was not stored',
      'Give the file whose name ends in .pub, and keep the other secret.',
    );
  const { base64 = '', comment = '' } = (KEY_LINE.exec(text) ?? KEY_BLOCK.exec(text))?.groups ?? {};
  const blob = Buffer.from(base64, 'base64');
  const key = parsedKey(blob);
  if (!key?.getPublicSSH().equals(blob))
    throw invalid(
      'this is not one Ed25519, ECDSA or RSA public key',
      'Give the whole line of a file such as ~/.ssh/id_ed25519.pub, without options.',
    );
  const { modulusLength = MIN_RSA_BITS } = createPublicKey(key.getPublicPEM()).asymmetricKeyDetails ?? {};
  if (modulusLength < MIN_RSA_BITS)
    throw invalid(
      msg`an RSA key needs at least ${MIN_RSA_BITS} bits`,
      'Create a new key: `ssh-keygen -t ed25519`.',
    );
  return {
    type: key.type,
    fingerprint: sshFingerprint(blob),
    comment,
  };
}

export function parsedKey(data: Buffer): ParsedKey | null {
  try {
    const key = ssh2.utils.parseKey(data);
    if (key instanceof Error || key.type === 'ssh-dss') return null;
    createPublicKey(key.getPublicPEM());
    return key;
  } catch {
    return null;
  }
}

/** Each with its length (RFC 4251, section 5). */
const strings = (...values: (string | Buffer)[]): Buffer =>
  Buffer.concat(
    values.flatMap((value) => {
      const length = Buffer.alloc(4);
      length.writeUInt32BE(value.length);
      return [length, Buffer.from(value)];
    }),
  );

/** The Ed25519 key of a seed. ssh2 reads such a key only in OpenSSH's own format (its PROTOCOL.key). */
export function hostKeyOf(seed: Buffer): { privateKey: string; blob: Buffer } {
  const key = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, seed]), format: 'der', type: 'pkcs8' });
  const point = Buffer.from(key.export({ format: 'jwk' }).x!, 'base64url');
  const blob = strings('ssh-ed25519', point);
  const [checkNumbers, padding, keyCount] = [
    Buffer.alloc(8),
    Buffer.of(1, 2, 3, 4, 5),
    Buffer.of(0, 0, 0, 1),
  ];
  const secret = Buffer.concat([checkNumbers, blob, strings(Buffer.concat([seed, point]), ''), padding]);
  const file = Buffer.concat([
    Buffer.from('openssh-key-v1\0'),
    strings('none', 'none', ''),
    keyCount,
    strings(blob, secret),
  ]);
  const label = 'OPENSSH PRIVATE KEY';
  return {
    privateKey: `-----BEGIN ${label}-----\n${file.toString('base64')}\n-----END ${label}-----\n`,
    blob,
  };
}
