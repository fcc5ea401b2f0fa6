import { createHash, X509Certificate } from 'node:crypto';
import type { ClientRequestArgs } from 'node:http';
import { Agent } from 'node:https';
import type { Duplex } from 'node:stream';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import { DrvsError, PINNED_SERVER_NAME } from '@drvs/contracts';

const HANDSHAKE_MS = 10_000;

/** The server did not prove that it belongs to the cluster. Nothing was sent to it. */
export class UntrustedApi extends DrvsError {
  override readonly name = 'UntrustedApi';

  constructor(message: string, hint: string) {
    super('NotAuthenticated', message, { hint });
  }
}

/** Of the public key, so that it outlasts the renewal of the certificate. */
export const fingerprintOf = ({ publicKey }: X509Certificate): string =>
  `sha256:${createHash('sha256')
    .update(publicKey.export({ type: 'spki', format: 'der' }))
    .digest('hex')}`;

/**
 * The authority signs nothing but the API's certificates, so its signature identifies the API under any name or address.
 * The start of the validity is not checked: a machine whose clock is behind must still connect, to learn of that.
 *
 * @throws UntrustedApi
 */
function verify(socket: TLSSocket, fingerprint: string, address: string): void {
  const { raw, issuerCertificate } = socket.getPeerCertificate(true);
  const server = new X509Certificate(raw);
  const authority = issuerCertificate ? new X509Certificate(issuerCertificate.raw) : server;
  const found = fingerprintOf(authority);
  if (found !== fingerprint || !server.verify(authority.publicKey)) {
    throw new UntrustedApi(
      found === fingerprint
        ? `the certificate of ${address} is not signed by the authority ${fingerprint}; nothing was sent`
        : `the fingerprint of ${address} is ${found}, not ${fingerprint}; nothing was sent`,
      'Compare it with `drvs authority` on the server. The address may belong to another cluster, or to a proxy that terminates TLS.',
    );
  }
  const expiresAt = new Date(server.validTo);
  if (expiresAt.getTime() < Date.now()) {
    throw new UntrustedApi(
      `the certificate of ${address} expired at ${expiresAt.toISOString()}, and the clock of this machine says ${new Date().toISOString()}`,
      'The API renews its certificate itself, so one of the two clocks is wrong: synchronize them with NTP.',
    );
  }
}

/** Hands a connection to its request only after the server has been verified against the fingerprint. */
export class PinningAgent extends Agent {
  constructor(private readonly fingerprint: string) {
    super({ keepAlive: true });
  }

  override createConnection(
    { host, port }: ClientRequestArgs,
    created?: (error: Error | null, socket: Duplex) => void,
  ): undefined {
    const target = { host, port: Number(port) } as ConnectionOptions;
    // Node can only verify against certificates that it has beforehand; `verify` takes the place of that.
    const socket = connect({ ...target, servername: PINNED_SERVER_NAME, rejectUnauthorized: false });
    const timer = setTimeout(
      () => fail(Object.assign(new Error('connection timed out'), { code: 'ETIMEDOUT' })),
      HANDSHAKE_MS,
    );
    const fail = (error: Error): void => {
      clearTimeout(timer);
      socket.destroy();
      created?.(error, socket);
    };
    socket.setNoDelay().once('error', fail);
    socket.once('secureConnect', () => {
      try {
        verify(socket, this.fingerprint, `${host}:${port}`);
      } catch (error) {
        return fail(error as Error);
      }
      clearTimeout(timer);
      created?.(null, socket.off('error', fail));
    });
  }
}
