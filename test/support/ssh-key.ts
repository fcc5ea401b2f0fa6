import { generateKeyPairSync } from 'node:crypto';

export function newSshKey(): string {
  const { x } = generateKeyPairSync('ed25519').publicKey.export({ format: 'jwk' });
  const blob = Buffer.concat([Buffer.from('\0\0\0\x0bssh-ed25519\0\0\0\x20'), Buffer.from(x!, 'base64url')]);
  return `ssh-ed25519 ${blob.toString('base64')}`;
}
