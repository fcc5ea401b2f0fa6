import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { DrvsError } from '@drvs/contracts';
import { type Command, InvalidArgumentError } from 'commander';
import { checkPortForward, forwardConnection } from '../api/port-link.js';
import type { Shell } from '../shell.js';
import { parsePid } from './process.js';

const HOST = '127.0.0.1';

interface Mapping {
  local: number;
  port: number;
}

export function registerPortForward(program: Command, shell: Shell): void {
  program
    .command('port-forward')
    .description('forward local ports to servers in a linux DRVM, until interrupted')
    .argument('<drvm>')
    .argument('<ports...>', 'PORT, or LOCAL:PORT; a LOCAL of 0 chooses a free port', addMapping)
    .option('--pid <pid>', 'connect to this task (default: the one that listens)', parsePid)
    .action(async (drvm: string, mappings: Mapping[], { pid }: { pid?: number }) => {
      await checkPortForward(shell.api, drvm);
      const ended = Promise.withResolvers<never>();
      const serve = (port: number, socket: Socket) =>
        forwardConnection(shell.api, { drvm, port, pid }, socket).catch((cause: unknown) => {
          const { code, message, hint } = cause as DrvsError;
          if (code === 'NotAuthenticated' || code === 'NotAllowed') ended.reject(cause);
          else shell.note(`drvs: port ${port}: ${message}${hint ? `. ${hint}` : ''}`);
        });
      const servers = mappings.map(({ port }) =>
        createServer({ allowHalfOpen: true, pauseOnConnect: true }, (socket) => void serve(port, socket)),
      );
      try {
        const forwards = await Promise.all(servers.map((server, index) => listen(server, mappings[index]!)));
        shell.result(forwards, () =>
          forwards
            .map(({ host, local, port }) => `forwarding ${host}:${local} to ${drvm}:${port}\n`)
            .join(''),
        );
        await ended.promise;
      } finally {
        for (const server of servers) server.close();
      }
    });
}

async function listen(server: Server, { local, port }: Mapping): Promise<Mapping & { host: string }> {
  await once(server.listen(local, HOST), 'listening').catch((error: NodeJS.ErrnoException) => {
    const why = error.code === 'EADDRINUSE' ? 'another program is using it' : error.message;
    throw new DrvsError('StateConflict', `cannot listen on ${HOST}:${local}: ${why}`, {
      hint: `Name another local port, or write 0:${port} for any free one.`,
    });
  });
  return { host: HOST, local: (server.address() as AddressInfo).port, port };
}

function addMapping(text: string, earlier: Mapping[] = []): Mapping[] {
  const [, first, second] = /^(?:(\d{1,5}):)?(\d{1,5})$/.exec(text) ?? [];
  const mapping = { local: Number(first ?? second), port: Number(second) };
  if (mapping.port >= 1 && Math.max(mapping.local, mapping.port) <= 65_535) return [...earlier, mapping];
  throw new InvalidArgumentError('Write PORT or LOCAL:PORT, with ports from 1 to 65535.');
}
