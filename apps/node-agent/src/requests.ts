import {
  AGENT_LINK_METHODS,
  type AgentMethod,
  AgentMethods,
  CONFIRM_EVENTS,
  DrvsError,
  msg,
  type RpcContext,
  type RpcHandler,
  type RpcPeer,
} from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { checkAddress, hostsOfWritableFolders, requireSiteFolder, requireUplink } from '@drvs/dvos/host';
import type { z } from 'zod';
import { logCall } from './channel/call-log.js';
import { openDirectLink } from './channel/direct-link.js';
import { checkNode } from './inventory/check.js';
import { echo, ping } from './inventory/udp-check.js';
import type { AgentParts } from './parts.js';
import { requireCommand, shutDownHost } from './power/shutdown.js';
import { witness } from './power/witness.js';

/** Before the host goes off, guests get this long to end by themselves. */
const SHUTDOWN_GRACE_MS = 5_000;
const CONFIRM_MS = 5_000;

/** Serves AgentMethods on a new connection to the API. */
export function serveRequests(peer: RpcPeer, parts: AgentParts): void {
  const { config, data, log, supervisor, membership, pool, imageJobs, environmentJobs, drivers } = parts;
  const handlers = new Map<AgentMethod, RpcHandler>();
  const serve = <M extends AgentMethod>(
    method: M,
    work: (params: z.output<(typeof AgentMethods)[M]['params']>, context: RpcContext) => unknown,
  ) =>
    handlers.set(method, (params, context) => {
      const parsed = AgentMethods[method].params.safeParse(params);
      if (!parsed.success) {
        const issue = parsed.error.issues[0];
        const field = issue?.path.join('.');
        throw new DrvsError('InvalidInput', msg`${method}: ${field}: ${issue?.message}`, { field });
      }
      const checked = parsed.data as z.output<(typeof AgentMethods)[M]['params']>;
      return logCall(log, checked, context, async () => {
        const result = await work(checked, context);
        return result === undefined ? {} : result;
      });
    });
  serve('drvm.prepare', ({ drvmId, index }) => supervisor.prepare(drvmId, index));
  serve('drvm.rekey', async ({ drvmId }) => ({ certificateRequest: await supervisor.get(drvmId).rekey() }));
  serve('drvm.start', (spec, { signal }) => supervisor.start(spec, signal));
  serve('drvm.update', (spec) => supervisor.update(spec));
  serve('drvm.stop', async ({ drvmId, graceMs }) => {
    await supervisor.stop(drvmId, graceMs);
    // The operation takes its warnings from the events of the stop, so the API must have recorded them.
    await within(CONFIRM_MS, Promise.allSettled([peer.call(CONFIRM_EVENTS, {})]));
  });
  serve('drvm.suspend', ({ drvmId, timeoutMs }) => supervisor.get(drvmId).suspendAndStop(timeoutMs));
  serve('drvm.delete', ({ drvmId }) => supervisor.remove(drvmId));
  serve('pool.deleteFolder', async ({ drvmId }) => ({ wasFound: await pool.deleteFolder(drvmId) }));
  serve('pool.measure', () => pool.measure());
  serve('drvm.provision', async (spec, { signal }) => {
    await drivers.admit(spec, signal);
    await supervisor.get(spec.drvmId).provision(spec);
    await drivers.offlineStorageOf(spec.dvos, 'provision').provision(spec);
  });
  serve('pool.callFiles', ({ drvmId, dvos, method, params }, context) =>
    drivers.offlineStorageOf(dvos, 'callFiles').callFiles(drvmId, method, params, context),
  );
  serve('image.upload', ({ id, offset }, { body }) => imageJobs.upload(id, offset, body));
  serve('image.create', (creation, context) => imageJobs.create(creation, context));
  serve('image.delete', ({ id, heirs }, { signal }) => imageJobs.delete(id, signal, heirs));
  serve('image.check', async ({ digests, verify }, { signal }) => ({
    missing: await imageJobs.missing(digests, verify, signal),
  }));
  serve('image.read', ({ digest }, context) => imageJobs.read(digest, context));
  serve('image.restore', (request, { signal }) => imageJobs.restore(request, signal));
  serve('environment.install', (installation, context) => environmentJobs.install(installation, context));
  serve('environment.check', async ({ version }) => ({
    isInstalled: await environmentJobs.isInstalled(version),
  }));
  serve('environment.delete', ({ version }) => environmentJobs.delete(version));
  serve('node.connect', (ticket) =>
    openDirectLink(new URL(config.apiUrl).hostname, ticket, AGENT_LINK_METHODS, (method, ...call) =>
      handlers.get(method)!(...call),
    ),
  );
  serve('node.check', () => checkNode(data.path));
  serve('node.checkHealth', ({ isProbe, ...needs }) => parts.health.run(needs, isProbe));
  serve('node.diagnose', async () => {
    const [ofPool, checkpoints, versions] = await Promise.all([
      pool.diagnose(),
      drivers.checkMigration(),
      drivers.diagnoseVersions(),
    ]);
    return { pool: ofPool, checkpoints, ...versions };
  });
  serve('node.refresh', async ({ what, allowUntested }) => ({
    lines: await drivers.refresh(what, allowUntested),
  }));
  serve('node.checkFolders', async ({ folders }) => {
    await Promise.all(folders.map((path) => requireSiteFolder(path, parts.privateFolders)));
    return { hosts: await hostsOfWritableFolders(folders) };
  });
  serve('node.checkOutbound', () => requireUplink());
  serve('node.checkAddress', ({ probes, ...segment }) => checkAddress(segment, probes));
  serve('node.echo', ({ nonce, ...address }) => echo(address, nonce));
  serve('node.ping', ({ targets, nonce }) => Promise.all(targets.map((target) => ping(target, nonce))));
  serve('drvm.describe', ({ drvmId }) => ({ copy: supervisor.describe(drvmId) }));
  serve('drvm.list', () => supervisor.list());
  serve('container.call', ({ drvmId, method, params }, context) =>
    supervisor.get(drvmId).call(method, params, context),
  );
  serve('node.shutdown', async () => {
    requireCommand(config.shutdown);
    await supervisor.park(SHUTDOWN_GRACE_MS);
    await shutDownHost(config.shutdown, log);
  });
  serve('node.describeBoot', () => parts.reboot.describe());
  serve('node.reboot', ({ bootId }) => parts.reboot.from(bootId));
  serve('cluster.prepare', ({ authorityCertificate, number, nowMs }) =>
    membership.prepare(authorityCertificate, number, nowMs),
  );
  serve('cluster.found', ({ epoch }) => membership.roster?.found(epoch));
  serve('cluster.propose', (roster) => membership.roster?.propose(roster));
  serve('cluster.join', ({ authorityCertificate, certificate, seeds }) =>
    membership.join(authorityCertificate, certificate, seeds),
  );
  serve('node.witness', ({ targets, timeoutMs }) =>
    Promise.all(targets.map((target) => witness(target, timeoutMs))),
  );
  for (const [method, handler] of handlers) peer.handle(method, handler);
}
