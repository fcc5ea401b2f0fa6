/** Hands messages to the SMTP server of the setting `mail.smtp`. */

import * as oidc from 'openid-client';
import type { Smtp } from '../settings/settings.js';
import { senderOf } from './sender.js';

const MAX_ERROR_LENGTH = 500;
/** What Exchange Online wants in a request for client credentials. */
const DEFAULT_SCOPE = 'https://outlook.office365.com/.default';
const LOOPBACK = ['127.0.0.1', 'localhost'];
/** The statuses of RFC 3463 and RFC 7505 for a bad destination address. Other refusals may be the server's own fault. */
const BAD_ADDRESS = /^5\d\d[ -]5\.1\.(1|2|3|6|10)\b/;
/** OpenSSL's reason when a server greets in plain text. Nodemailer replaces the error's code. */
const NOT_TLS = 'wrong version number';
const NO_IMPLICIT_TLS =
  'the server does not begin with TLS on this port; set secure only for port 465, and otherwise requireTls';

export interface Message {
  id: bigint | string;
  to: string[];
  subject: string;
  text: string;
}

export interface Refusal {
  error: string;
  /** The server says that the address does not exist, so another attempt is useless. */
  isPermanent: boolean;
}

/** For one batch of messages, which share an access token. */
export class Mailer {
  #accessToken: Promise<string> | undefined;

  constructor(
    private readonly smtp: Smtp,
    private readonly timeoutMs: number,
  ) {}

  /** @returns null if the server has accepted the message */
  async send(message: Message): Promise<Refusal | null> {
    try {
      await this.#send(message);
      return null;
    } catch (thrown) {
      const {
        message: text,
        command,
        reason,
        response = '',
      } = thrown as Error & { command?: string; reason?: string; response?: string };
      if (reason === NOT_TLS) return { error: NO_IMPLICIT_TLS, isPermanent: false };
      const error = (text || String(thrown)).slice(0, MAX_ERROR_LENGTH).replaceAll('\0', '').toWellFormed();
      return { error, isPermanent: command === 'RCPT TO' && BAD_ADDRESS.test(response) };
    }
  }

  async #send({ id, to, subject, text }: Message): Promise<void> {
    const { smtp, timeoutMs } = this;
    const { createTransport } = await import('nodemailer');
    const transport = createTransport({
      host: smtp.host,
      port: smtp.port,
      secure: smtp.secure,
      // An access token never crosses the network in the clear.
      requireTLS: smtp.requireTls || (smtp.tokenUrl !== undefined && !LOOPBACK.includes(smtp.host)),
      auth: await this.#credentials(),
      connectionTimeout: timeoutMs,
      greetingTimeout: timeoutMs,
      socketTimeout: timeoutMs,
      disableFileAccess: true,
      disableUrlAccess: true,
    });
    const sender = senderOf(smtp.from);
    try {
      await transport.sendMail({
        // Without an address, the mail has the null sender, which some relays replace with their own.
        from: sender ?? undefined,
        to,
        subject,
        text,
        // The same at each attempt: a reader's program shows one that came twice once.
        messageId: `<drvs-${id}@${sender?.address.split('@').at(-1) ?? 'drvs'}>`,
        headers: { 'Auto-Submitted': 'auto-generated' },
      });
    } finally {
      transport.close();
    }
  }

  async #credentials() {
    const { user, password = '', tokenUrl } = this.smtp;
    if (user === undefined) return undefined;
    if (tokenUrl === undefined) return { user, pass: password };
    this.#accessToken ??= this.#requestToken(tokenUrl);
    return { type: 'OAuth2' as const, user, accessToken: await this.#accessToken };
  }

  /** OAuth 2.0's client credentials grant (RFC 6749, section 4.4). */
  async #requestToken(tokenUrl: string): Promise<string> {
    const { clientId, clientSecret, scope = DEFAULT_SCOPE } = this.smtp;
    const client = new oidc.Configuration(
      { issuer: tokenUrl, token_endpoint: tokenUrl },
      clientId!,
      clientSecret,
    );
    client.timeout = this.timeoutMs / 1_000;
    // The setting takes http for this machine only.
    if (new URL(tokenUrl).protocol === 'http:') oidc.allowInsecureRequests(client);
    try {
      return (await oidc.clientCredentialsGrant(client, { scope })).access_token;
    } catch (cause) {
      const why =
        cause instanceof oidc.ResponseBodyError
          ? (cause.error_description ?? cause.error)
          : (cause as Error).message;
      throw new Error(`${tokenUrl} gave no access token: ${why}`, { cause });
    }
  }
}
