// A QEMU guest that runs commands through QEMU's guest agent.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { SerialQueue } from '@drvs/drvmm-core/async';
import { listeningPaths } from '../../../libs/dvos/src/host/network/unix-sockets.js';
import { eventually } from '../../support/stack.js';
import { bootArguments } from '../guest.mjs';
import { SYSTEM } from './disk.js';

export class Machine {
  readonly #queue = new SerialQueue();
  #qemu;
  #socket;
  #console;
  #hasOwnNetwork;

  /**
   * @param networks QEMU's backends. The guest bridges them, unless its system sets up its own network.
   * @param options `enter` is a command that runs QEMU in a namespace, and `disks` are further raw images
   */
  constructor(
    folder: string,
    readonly name: string,
    readonly number: number,
    networks: string[],
    { system = SYSTEM, cpus, enter = [], disks = [], hasOwnNetwork = false } = {},
  ) {
    this.#hasOwnNetwork = hasOwnNetwork;
    this.#socket = join(folder, `${name}.agent`);
    this.#console = join(folder, `${name}.log`);
    const args = [
      ...bootArguments(system, `systemd.hostname=${name} net.ifnames=0`, cpus).filter(
        (arg) => arg !== '-no-reboot',
      ),
      ...['-drive', `file=${folder}/disk.img,format=raw,if=virtio,snapshot=on`],
      ...disks.flatMap((disk) => ['-drive', `file=${disk},format=raw,if=virtio,cache=unsafe`]),
      ...['-serial', `file:${this.#console}`],
      ...networks.flatMap((network, nth) => [
        '-netdev',
        `${network},id=net${nth}`,
        '-device',
        `virtio-net-pci,netdev=net${nth},mac=52:54:00:00:0${nth}:${number}`,
      ]),
      ...['-chardev', `socket,id=agent,path=${this.#socket},server=on,wait=off`, '-device', 'virtio-serial'],
      ...['-device', 'virtserialport,chardev=agent,name=org.qemu.guest_agent.0'],
    ];
    this.#qemu = spawn('setpriv', ['--pdeathsig', 'KILL', ...enter, 'qemu-system-x86_64', ...args], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
  }

  get address() {
    return `10.0.2.${this.number}`;
  }

  async untilUp() {
    await eventually(`QEMU starts ${this.name}`, async () =>
      listeningPaths(this.#qemu.pid).includes(this.#socket),
    );
    await this.sh(
      `systemctl is-system-running --wait || true; echo 127.0.0.1 localhost ${this.name} >/etc/hosts`,
    );
    if (this.#hasOwnNetwork) return;
    await this.sh(`ip link add lan address 52:54:00:01:00:${this.number} up type bridge; ip address add ${this.address}/24 dev lan
      cd /sys/class/net; for port in eth*; do ip link set $port master lan up; done`);
  }

  /** How often the guest has restarted. */
  get restarts() {
    return readFileSync(this.#console, 'latin1').split('reboot: Restarting system').length - 1;
  }

  async reboot() {
    const before = this.restarts;
    await this.sh('systemd-run --on-active=3 --timer-property=AccuracySec=1s systemctl reboot');
    await eventually(`${this.name} shuts down`, async () => this.restarts > before, 300_000);
    await this.untilUp();
  }

  /** As root. @returns its output, unless it fails */
  async sh(script: string) {
    const { pid } = await this.#call('guest-exec', {
      path: '/bin/sh',
      arg: ['-ec', `exec 2>&1\n${script}`],
      'capture-output': true,
    });
    for (; ; await sleep(300)) {
      const status = await this.#call('guest-exec-status', { pid });
      if (!status.exited) continue;
      const output = Buffer.from(status['out-data'] ?? '', 'base64').toString();
      if (status.exitcode !== 0) throw new Error(`${this.name}: ${script}\n${output}`);
      return output;
    }
  }

  /** Waits for the guest agent, if that has not started yet. */
  #call(execute, args) {
    return this.#queue.run(async () => {
      const socket = connect(this.#socket);
      socket.write(`${JSON.stringify({ execute, arguments: args })}\n`);
      const [line] = await once(createInterface(socket), 'line');
      socket.destroy();
      const response = JSON.parse(line);
      if (response.error) throw new Error(`${this.name}: ${response.error.desc}`);
      return response.return;
    });
  }

  async [Symbol.asyncDispose]() {
    if (this.#qemu.kill('SIGKILL')) await once(this.#qemu, 'exit');
  }
}
