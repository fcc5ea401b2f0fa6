// Bare ssh2 in front of OpenSSH's sftp-server, with the gateway's cipher. Arguments: a port of 127.0.0.1, and a key pair's file.
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import ssh2 from 'ssh2';

const [port, keyFile] = process.argv.slice(2);
const key = ssh2.utils.parseKey(readFileSync(keyFile));

function serve(channel) {
  const server = spawn('/usr/lib/openssh/sftp-server', { stdio: ['pipe', 'pipe', 'inherit'] });
  channel.pipe(server.stdin);
  server.stdout.pipe(channel, { end: false });
  server.once('close', (code) => {
    channel.exit(code);
    channel.end();
  });
}

new ssh2.Server(
  { hostKeys: [readFileSync(keyFile)], algorithms: { cipher: ['aes128-gcm@openssh.com'] } },
  (client) => {
    client.on('error', () => {});
    client.on('authentication', (attempt) =>
      attempt.method === 'publickey' &&
      (!attempt.signature || key.verify(attempt.blob, attempt.signature) === true)
        ? attempt.accept()
        : attempt.reject(['publickey']),
    );
    client.on('session', (accept) => accept().on('subsystem', (acceptChannel) => serve(acceptChannel())));
  },
).listen(Number(port), '127.0.0.1');
