import { expect, test } from '@jest/globals';
import { labTest } from '../../support/lab.js';
import {
  background,
  DESK,
  deskFile,
  inLab,
  machines,
  outcomeOf,
  SSH,
  sh,
  until,
  untilPrinted,
} from './site.js';

const AS_ANA = 'DRVS_TOKEN=$(cat ana.token)';
const residentMiB = async () =>
  Number(/VmRSS:\s+(\d+)/.exec(await sh(`ssh head 'cat /proc/$(cat /run/gateway.pid)/status'`))[1]) / 1_024;

export function gatewayTests() {
  test('takes a direct link from the DRVM, and gives its channel to nobody without the secret', async () => {
    expect(await sh(`${SSH} lab@drvs echo here`)).toBe('here\n');
    await until('the link stands', async () =>
      /:0BBB \w+:\w+ 01 /.test(await sh('ssh head cat /proc/net/tcp')),
    );
    const upgrade = `-H connection:upgrade -H upgrade:websocket -H 'authorization: Bearer ${'0'.repeat(64)}'`;
    expect(
      await sh(
        `curl -s -o /dev/null -w '%{http_code}' --cacert authority.crt ${upgrade} https://10.0.0.1:3000/gateway/v1/channel`,
      ),
    ).toBe('401');
  });

  labTest('forwards a port back with -R, refuses one that is taken, and frees it afterwards', async () => {
    const back = `-o ExitOnForwardFailure=yes -R 6000:${DESK}:7000`;
    const echo = `'head -c 3000000 /dev/urandom | base64 >r; python3 -c "
import socket, threading
s = socket.create_connection((\\"localhost\\", 6000)); sent = open(\\"r\\", \\"rb\\").read()
threading.Thread(target=lambda: (s.sendall(sent), s.shutdown(1))).start()
print(s.makefile(\\"rb\\").read().split(b\\"\\\\n\\", 1)[1] == sent)"'`;
    expect(await sh(`${SSH} ${back} lab@drvs ${echo}`)).toBe('True\n');
    // The port stands before the command starts.
    expect(
      await sh(`${SSH} ${back.replace('6000', '6001')} lab@drvs 'grep -c 0100007F:1771 /proc/net/tcp'`),
    ).toBe('1\n');
    await until(
      'the port is free',
      async () => (await sh(`${SSH} lab@drvs ./peer.py ask tcp localhost 6000`)) === 'refused\n',
    );
    expect((await machines.run(`${SSH} ${back.replace('6000', '61022')} lab@drvs true`)).stderr).toContain(
      'remote port forwarding failed',
    );
  });

  labTest('holds little of a download that its client never reads', async () => {
    const before = await residentMiB();
    await background('unread', `timeout 4 ${SSH} lab@drvs 'head -c 2G /dev/zero' | sleep 4`);
    await sh('sleep 3');
    expect((await residentMiB()) - before).toBeLessThan(64);
    await outcomeOf('unread');
  });

  test('that is killed during an upload leaves a correct beginning, and the client fails', async () => {
    await sh('head -c 30000000 /dev/urandom >large');
    await background('killed', '/usr/bin/scp -F config -l 40000 large lab@drvs:large');
    await until('the upload runs', () => inLab('test -s large').then(() => true));
    await sh("ssh head 'SIGNAL=KILL service gateway'");
    expect((await outcomeOf('killed')).code).not.toBe(0);
    await sh('drvs cp lab:/home/large part; cmp -n $(stat -c %s part) part large');
  });

  test('lets a new login wait for the API, and ends a session whose key is removed after that', async () => {
    await background('open', `${SSH} lab@drvs 'echo in; sleep 600'`);
    await untilPrinted('open', 'in');
    await sh('ssh head service api stop');
    await background('new', `${SSH} lab@drvs echo later`);
    await sh('ssh head service api');
    expect(await outcomeOf('new')).toEqual({ code: 0, output: 'later\n' });
    expect(deskFile('open.out')).toBe('in\n');
    await sh(`export ${AS_ANA}; drvs ssh-key remove $(drvs ssh-key list --json | jq -r '.[0].id')`);
    expect(await outcomeOf('open')).toMatchObject({
      code: 255,
      output: expect.stringContaining('the session has ended'),
    });
    await sh(`${AS_ANA} drvs ssh-key add key.pub`);
  });
}
