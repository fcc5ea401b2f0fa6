// An administrator's desk with the playbook, the packages and the command line, in a network namespace with the bridge `lan`.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Host } from '../../support/network-namespaces.js';
import { ROOT } from '../../support/stack.js';
import { addPackages } from '../guest.mjs';
import { prepareBareSystem, SUDO_PASSWORD } from './bare-system.js';

export const DESK_ADDRESS = '10.0.2.10';
const LOG = join(ROOT, 'test/artifacts/playbook.log');

/** A group of the inventory. */
export const hosts = (...machines: { name: string; address: string }[]) => ({
  hosts: Object.fromEntries(machines.map(({ name, address }) => [name, { ansible_host: address }])),
});

export async function startDesk(resources: AsyncDisposableStack) {
  const folder = mkdtempSync(join(tmpdir(), 'drvs-bare-'));
  resources.defer(() => rmSync(folder, { recursive: true }));
  const network = resources.adopt(await Host.start(), (host) => host.kill());
  const enter = ['nsenter', `--target=${network.pid}`, '--net'];
  const env = {
    HOME: folder,
    LC_ALL: 'C.UTF-8',
    PATH: `${folder}/bin:${dirname(process.execPath)}:${process.env.PATH}`,
  };

  /** Starts a script at the desk. `done` has its exit code and all its output. */
  function start(script: string) {
    const child = spawn(enter[0], [...enter.slice(1), 'bash', '-ec', `exec 2>&1\n${script}`], {
      cwd: folder,
      env,
      detached: true,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (text) => (output += text));
    const done = once(child, 'close').then(([code]) => ({ code, output }));
    return { done, output: () => output, interrupt: () => process.kill(-child.pid, 'SIGKILL') };
  }
  async function desk(script: string) {
    const { code, output } = await start(script).done;
    if (code !== 0) throw new Error(`desk: ${script}\n${output}`);
    return output;
  }

  mkdirSync(join(folder, 'bin'));
  const cli = `#!/bin/sh\nexec node ${ROOT}/apps/cli/dist/main.js "$@"\n`;
  writeFileSync(join(folder, 'bin/drvs'), cli, { mode: 0o755 });
  symlinkSync(join(ROOT, 'deploy/ansible'), join(folder, 'ansible'));
  mkdirSync(dirname(LOG), { recursive: true });
  await desk(`ssh-keygen -q -t ed25519 -N '' -f key`);
  const packages = join(folder, 'packages');
  await addPackages({ output: packages });
  prepareBareSystem(packages, readFileSync(join(folder, 'key.pub')));
  await network.ip('link set lo up', 'link add lan up type bridge', `address add ${DESK_ADDRESS}/24 dev lan`);

  function startPlaybook(children: object, variables: object, options = '') {
    const vars = {
      ansible_user: 'admin',
      ansible_become_password: SUDO_PASSWORD,
      ansible_ssh_private_key_file: join(folder, 'key'),
      ansible_ssh_common_args: '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null',
      ansible_timeout: 120,
      drvs_packages: packages,
      drvs_department: 'physics',
      drvs_backup_repository: '/mnt/nas/drvs',
      ...variables,
    };
    writeFileSync(join(folder, 'inventory.json'), JSON.stringify({ all: { vars, children } }));
    appendFileSync(LOG, `\n${new Date().toISOString()} site.yml ${options}\n`);
    return start(
      `cd ansible; set -o pipefail; ansible-playbook -i ~/inventory.json site.yml ${options} | tee -a ${LOG}`,
    );
  }
  return { folder, network, enter, packages, start, desk, startPlaybook };
}

/** @returns the output of a run of the playbook on one line, since Ansible folds messages */
export async function playbookOutput(
  run: { done: Promise<{ code: number; output: string }> },
  expectedCode: number,
) {
  const { code, output } = await run.done;
  if (code !== expectedCode) throw new Error(`the playbook ended with ${code}:\n${output.slice(-4000)}`);
  return output.replaceAll(/\s+/g, ' ');
}
