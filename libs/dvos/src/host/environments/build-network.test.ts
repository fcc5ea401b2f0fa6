import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, test } from '@jest/globals';
import { describeAsRoot, describeWith } from '../../../../../test/support/requirements.js';
import { startChild } from '../images/child.js';
import { BuildNetwork } from './build-network.js';

async function serve(name) {
  const server = createServer(({ url, headers }, response) =>
    response.end(`${name} ${url} ${headers['proxy-authorization'] ?? ''}`.trim()),
  ).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return Object.assign(server, { host: `127.0.0.1:${server.address().port}` });
}

/** @returns the response's body, or null */
async function curl(network, ...args) {
  const command = [`--net=${network.namespace}`, 'curl', '--fail', '--silent', ...args];
  const { process: child, done } = startChild('nsenter', command, { env: network.variables });
  const output = child.stdout.toArray();
  return done.then(
    async () => (await output).join(''),
    () => null,
  );
}

describeAsRoot('The network of a build', () => {
  describeWith('curl', 'machines')('with a source and another server', () => {
    test('reaches only the source, by requests and by tunnels', async () => {
      await using source = await serve('source');
      await using other = await serve('other');
      using network = await BuildNetwork.open([source.host], {});
      for (const options of [[], ['--proxytunnel']]) {
        expect(await curl(network, ...options, `http://${source.host}/a`)).toBe('source /a');
        expect(await curl(network, ...options, `http://${other.host}/a`)).toBeNull();
      }
      expect(await curl(network, '--noproxy', '*', `http://${source.host}/a`)).toBeNull();
      expect([...network.refused]).toEqual([other.host]);
    });

    test('keeps the sources that an installer has discovered', async () => {
      await using source = await serve('source');
      await using other = await serve('other');
      using network = await BuildNetwork.open([], {});
      await network.discoverSources(() => curl(network, `http://${source.host}/index`));
      expect(await curl(network, `http://${source.host}/file`)).toBe('source /file');
      expect(await curl(network, `http://${other.host}/file`)).toBeNull();
    });

    test("goes through the node's proxy, except for the hosts of no_proxy", async () => {
      await using direct = await serve('direct');
      await using proxy = await serve('proxy');
      proxy.on('connect', ({ url }, socket) => {
        socket.write('HTTP/1.1 200 OK\r\n\r\n');
        socket.once('data', () => socket.end(`HTTP/1.0 200 OK\r\n\r\ntunnel ${url}`));
      });
      const upstream = `http://a:b@${proxy.host}`;
      const env = { http_proxy: upstream, HTTPS_PROXY: upstream, no_proxy: 'example.org, 127.0.0.1' };
      using network = await BuildNetwork.open([direct.host, 'localhost:9'], env);
      expect(await curl(network, 'http://localhost:9/a')).toBe('proxy http://localhost:9/a Basic YTpi');
      expect(await curl(network, '--proxytunnel', 'http://localhost:9/a')).toBe('tunnel localhost:9');
      expect(await curl(network, `http://${direct.host}/a`)).toBe('direct /a');
    });
  });
});
