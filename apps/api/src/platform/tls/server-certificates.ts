import { hostname, networkInterfaces } from 'node:os';
import { createSecureContext, createServer, type SecureContext } from 'node:tls';
import { DrvsError, isLoopback, PINNED_SERVER_NAME } from '@drvs/contracts';
import { Inject, Injectable, Logger } from '@nestjs/common';
import { ApiProcesses } from '../api-processes/api-processes.js';
import { Recurring } from '../background-jobs/recurring.js';
import { RecurringService } from '../background-jobs/recurring-service.js';
import { issueServerIdentity, type ServerIdentity } from '../certificates/authority.js';
import { CONFIG, type Config, type SiteFiles, type TlsConfig } from '../config/config.js';
import { ApiAuthority } from './api-authority.js';
import { readSiteCertificate } from './site-certificate.js';

const CHECK_EVERY_MS = 10_000;
const DAY_MS = 86_400_000;
const VALID_MS = 90 * DAY_MS;
const RENEW_AFTER_MS = 30 * DAY_MS;

/**
 * The certificates that this process serves, kept current without a restart: one of the cluster's authority, whose key
 * never leaves the process, and the site's, if there is one. A renewal that fails leaves the former in use.
 */
@Injectable()
export class ServerCertificates extends RecurringService {
  readonly #log = new Logger('Tls');
  protected readonly rounds = new Recurring(CHECK_EVERY_MS, () => this.refresh(), this.#log);
  #own: { identity: ServerIdentity; context: SecureContext; names: string; issuedAtMs: number } | undefined;
  #site: ServerIdentity | undefined;
  #siteProblem: string | null = null;

  /** Does not listen: it is given the connections that begin with a handshake. */
  readonly server = createServer({
    ALPNProtocols: ['http/1.1'],
    SNICallback: (name, choose) => choose(null, name === PINNED_SERVER_NAME ? this.#own?.context : undefined),
  });

  constructor(
    private readonly authority: ApiAuthority,
    private readonly processes: ApiProcesses,
    @Inject(CONFIG) private readonly config: Config,
  ) {
    super();
  }

  override async onApplicationBootstrap(): Promise<void> {
    await this.refresh();
    const { tls, host } = this.config;
    if (tls === null && this.#isPlain) {
      this.#log.warn(
        `serving plain HTTP on ${host}: passwords and tokens cross the network unencrypted; set DRVS_TLS=on`,
      );
    }
    if (tls === null) return;
    if (tls.plainFrom.length > 0) this.#log.warn(`plain HTTP is accepted from ${tls.plainFrom.join(', ')}`);
    this.#log.log(`the fingerprint of the cluster's authority is ${await this.authority.fingerprint()}`);
    super.onApplicationBootstrap();
  }

  /** A reverse proxy is taken to terminate TLS. */
  get #isPlain(): boolean {
    const { tls, host, trustProxy } = this.config;
    return (tls === null || tls.plainFrom.length > 0) && !trustProxy && !isLoopback(host);
  }

  /** What a gateway serves: the site's certificate, or one with a key of its own. Null without TLS. */
  async forGateway(): Promise<ServerIdentity | null> {
    const { tls, host } = this.config;
    if (tls === null) return null;
    return (
      this.#site ??
      issueServerIdentity(await this.authority.current(), ownNames(tls, host), new Date(), VALID_MS)
    );
  }

  async refresh(now = new Date()): Promise<void> {
    const { tls } = this.config;
    if (tls?.site) await this.#reloadSite(tls.site, now);
    if (tls) await this.#renewOwn(tls, now);
    await this.processes.describe({
      host: hostname(),
      servers: this.config.servers,
      isPlain: this.#isPlain,
      ownExpiresAtMs: this.#own?.identity.expiresAtMs ?? null,
      siteExpiresAtMs: this.#site?.expiresAtMs ?? null,
      siteProblem: this.#siteProblem,
    });
  }

  async #reloadSite(files: SiteFiles, now: Date): Promise<void> {
    try {
      const site = await readSiteCertificate(files, now);
      this.#siteProblem = null;
      if (site.cert === this.#site?.cert) return;
      this.server.setSecureContext(site);
      this.#site = site;
      this.#log.log(
        `serving ${files.certificateFile}, valid until ${new Date(site.expiresAtMs).toISOString()}`,
      );
    } catch (error) {
      if (this.#site === undefined) throw error;
      const { message, hint } = DrvsError.from(error);
      if (message !== this.#siteProblem) this.#log.error(`${message}; the former one stays in use. ${hint}`);
      this.#siteProblem = message;
    }
  }

  async #renewOwn(tls: TlsConfig, now: Date): Promise<void> {
    const names = ownNames(tls, this.config.host);
    // Negative after the clock was set back: clients would refuse the certificate as not valid yet.
    const ageMs = now.getTime() - (this.#own?.issuedAtMs ?? 0);
    if (this.#own?.names === String(names) && ageMs >= 0 && ageMs < RENEW_AFTER_MS) return;
    const identity = await issueServerIdentity(await this.authority.current(now), names, now, VALID_MS);
    const context = createSecureContext(identity);
    this.#own = { identity, context, names: String(names), issuedAtMs: now.getTime() };
    if (tls.site === null) this.server.setSecureContext(identity);
  }
}

function ownNames({ names }: TlsConfig, listening: string): string[] {
  const isEverywhere = listening === '0.0.0.0' || listening === '::';
  const addresses = Object.values(networkInterfaces())
    .flatMap((ofInterface) => ofInterface ?? [])
    .filter(({ scopeid }) => !scopeid)
    .map(({ address }) => address);
  return [
    ...new Set([
      ...names,
      hostname().toLowerCase(),
      'localhost',
      ...(isEverywhere ? addresses.sort() : [listening]),
    ]),
  ];
}
