import { text } from 'node:stream/consumers';
import { SMTPServer } from 'smtp-server';

/** A mail server on loopback. With `accessToken`, it takes mail only after XOAUTH2 with that token. */
export async function startSmtpServer(accessToken?: string) {
  const mails: { to: string[]; text: string }[] = [];
  /** By address: the response to RCPT TO, such as `450 4.2.0 Greylisted`. */
  const refusals = new Map<string, string>();
  const server = new SMTPServer({
    authOptional: accessToken === undefined,
    authMethods: accessToken === undefined ? ['PLAIN'] : ['XOAUTH2'],
    disabledCommands: ['STARTTLS'],
    disableReverseLookup: true,
    onAuth: (given, _, done) =>
      given.accessToken === accessToken ? done(null, { user: given.username }) : done(new Error('bad token')),
    onRcptTo({ address }, _, done) {
      const response = refusals.get(address);
      done(
        response &&
          Object.assign(new Error(response.slice(4)), { responseCode: Number(response.slice(0, 3)) }),
      );
    },
    async onData(stream, { envelope }, done) {
      const to = envelope.rcptTo.map(({ address }) => address);
      mails.push({ to, text: await text(stream) });
      done();
    },
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    mails,
    refusals,
    setting: { host: '127.0.0.1', port: server.server.address().port, from: 'drvs@example.org' },
    [Symbol.asyncDispose]: () => new Promise<void>((resolve) => server.close(resolve)),
  };
}
