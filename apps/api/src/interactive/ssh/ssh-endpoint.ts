import type { SshServerView } from '@drvs/contracts';
import { Inject, Injectable } from '@nestjs/common';
import { hostKeyOf, sshFingerprint } from '../../gateway/ssh/keys.js';
import { CONFIG, type Config } from '../../platform/config/config.js';
import { SecretBox } from '../../platform/config/secret-box.js';

/** Where people reach the gateway's SSH server, and its key. */
@Injectable()
export class SshEndpoint {
  /** As the gateway has reported it. */
  port: number | null;

  constructor(
    @Inject(CONFIG) config: Config,
    private readonly secrets: SecretBox,
  ) {
    // A gateway process may be connected to another API process.
    this.port = (config.gateway && config.sshPort) || null;
  }

  get hostKey(): ReturnType<typeof hostKeyOf> {
    return hostKeyOf(this.secrets.derive('ssh host key'));
  }

  describe(): SshServerView {
    const { blob } = this.hostKey;
    return {
      port: this.port,
      hostKey: `ssh-ed25519 ${blob.toString('base64')}`,
      fingerprint: sshFingerprint(blob),
    };
  }
}
