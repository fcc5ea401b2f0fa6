import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { ContainerSpec, capabilitiesOf, DrvsError, LINK_METHODS, LinkTicket } from '@drvs/contracts';
import { createTransport } from '@drvs/drvmm-core';
import { preventExitDeadlock } from '@drvs/drvmm-core/host';
import { openDirectLink } from '../channel/direct-link.js';
import { EventBacklog } from '../channel/event-backlog.js';
import { createContainer } from '../kinds.js';
import {
  API_HOST_VARIABLE,
  CONTAINER_EXIT,
  type DrvmFolder,
  drvmFolder,
  FOLDER_ARGUMENT,
  LISTEN_ARGUMENT,
} from '../supervisor/drvm-folder.js';
import { keyOf } from '../supervisor/key-ring.js';
import { AgentLink } from './agent-link.js';

/**
 * The process that holds one DRVM's share of this node: it reads its spec and key, opens its control socket, and runs
 * the DVOS. It knows nothing of the API and needs the agent only for programs that it has not seen yet.
 *
 * Its memory is what every DRVM on the node costs, so it imports the DVOS, the transport and the contracts only.
 */

/** Guests get this long to end by themselves after SIGTERM or SIGINT. */
const TERM_GRACE_MS = 5_000;
/** After a failure the file system is still flushed, if that works at all. */
const FAILED_FLUSH_MS = 3_000;

/** The last line of the log is what `drvm show` says of a container that ended. */
function say(text: string): void {
  process.stderr.write(`${new Date().toISOString()} ${text}\n`);
}

function argument(name: string): string {
  const value = process.argv[process.argv.indexOf(name) + 1];
  if (!process.argv.includes(name) || value === undefined) throw new Error(`${name} is missing`);
  return value;
}

interface Files {
  spec: ContainerSpec;
  folder: DrvmFolder;
  identity: ReturnType<typeof identityOf>;
  listen: { host: string; port: number };
}

function identityOf(keyFile: string, { certificate, authorityCertificate }: ContainerSpec) {
  const key = keyOf(readFileSync(keyFile, 'utf8'), certificate);
  if (key === undefined) throw new Error(`${keyFile} has no key for the container's certificate`);
  return { key, certificate, authority: authorityCertificate };
}

function readFiles(): Files {
  const folder = drvmFolder(argument(FOLDER_ARGUMENT));
  const listen = argument(LISTEN_ARGUMENT);
  const colon = listen.lastIndexOf(':');
  const spec = ContainerSpec.parse(JSON.parse(readFileSync(folder.spec, 'utf8')));
  return {
    // Which devices it may open the agent says once it is up.
    spec: { ...spec, devices: [] },
    folder,
    identity: identityOf(folder.key, spec),
    listen: { host: listen.slice(0, colon), port: Number(listen.slice(colon + 1)) },
  };
}

async function run(files: Files): Promise<void> {
  const { spec, folder } = files;
  const incarnation = randomBytes(8).toString('hex');
  const transport = createTransport({
    drvmId: spec.drvmId,
    index: spec.index,
    incarnation,
    listen: files.listen,
    // A Unix socket has less latency, but its small buffer slows the transfer of a whole task.
    prefersUnixSocket: capabilitiesOf(spec.dvos).migration?.unit !== 'task',
    ...files.identity,
  });
  let { identity } = files;
  const rotate = (next: ContainerSpec): void => {
    if (next.certificate === identity.certificate && next.authorityCertificate === identity.authority) return;
    identity = identityOf(folder.key, next);
    transport.rotate(identity);
  };
  const backlog = new EventBacklog(folder.events, (error) => say(`events not stored: ${error}`));
  const link: AgentLink = new AgentLink(backlog, async (method, params, context) => {
    if (method === 'container.connect')
      return openDirectLink(
        process.env[API_HOST_VARIABLE] ?? '',
        LinkTicket.parse(params),
        LINK_METHODS,
        (...call) => container.call(...call),
      );
    const result = await container.call(method, params, context);
    if (method === 'container.update') rotate(ContainerSpec.parse(params));
    // Respond before exiting: the agent's call must not end with the connection.
    if (method === 'container.stop') setTimeout(() => end(CONTAINER_EXIT.done, 'stopped on request'), 50);
    return result;
  });
  const container = createContainer({
    spec,
    incarnation,
    dataFolder: folder.data,
    transport,
    forbiddenHosts: [process.env[API_HOST_VARIABLE] ?? ''].filter((host) => host !== ''),
    instrument: (sha256, module) => link.instrument(sha256, module),
    agent: (method, params, options) => link.call(method, params, options),
    emit: (event) => link.emit(event),
    // At once: what runs elsewhere is no longer this container's to end.
    restart: (reason) => void end(CONTAINER_EXIT.failed, reason),
  });

  let isEnding = false;
  const end = (code: number, reason: string): never => {
    isEnding = true;
    say(reason);
    link.close();
    process.exit(code);
  };
  const stop = async (graceMs: number, code: number, reason: string): Promise<void> => {
    if (isEnding) return;
    isEnding = true;
    await container.stop(graceMs);
    end(code, reason);
  };
  const failed = (error: unknown): void => {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    say(`failed: ${text}`);
    const summary = `failed: ${DrvsError.from(error).message}`;
    // A stop would cut the power of guests that can outlive this process.
    if (spec.vm) end(CONTAINER_EXIT.failed, summary);
    setTimeout(() => end(CONTAINER_EXIT.failed, summary), FAILED_FLUSH_MS);
    if (isEnding) return;
    stop(0, CONTAINER_EXIT.failed, summary).catch(() => end(CONTAINER_EXIT.failed, summary));
  };
  process.on('uncaughtException', failed);
  process.on('unhandledRejection', failed);
  for (const signal of ['SIGTERM', 'SIGINT'])
    process.on(
      signal,
      () => void stop(TERM_GRACE_MS, CONTAINER_EXIT.done, `terminated by ${signal}`).catch(failed),
    );

  await link.listen(folder.socket);
  try {
    await container.start();
  } catch (error) {
    const { message } = DrvsError.from(error);
    const { host, port } = files.listen;
    const isPortTaken = message.includes('EADDRINUSE');
    end(
      CONTAINER_EXIT.unavailable,
      isPortTaken
        ? `port ${port} on ${host}, reserved for this DRVM, is used by another program: stop that program`
        : `cannot start: ${message}`,
    );
  }
  say(`DRVM ${spec.drvmName} (${spec.drvmId}), container ${spec.index}, is up; incarnation ${incarnation}`);
}

let files: Files;
try {
  files = readFiles();
} catch (error) {
  say(`cannot start: ${(error as Error).message}`);
  process.exit(CONTAINER_EXIT.unusable);
}
preventExitDeadlock();
await run(files);
