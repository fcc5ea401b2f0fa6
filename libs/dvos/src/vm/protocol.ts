/** What the primary asks of a slice. The slice's supervisor passes the services on to its agent. */

import { Accelerator, ApplicationName, FlagFor05, LinuxServices, MAX_GUESTS } from '@drvs/contracts';
import { z } from 'zod';

/** Never used twice, so a lender that was restarted cannot pass for the one that had the pages. */
export const JailName = z.string().regex(/^[a-z][0-9a-f]{10}$/);
export const SocketName = z.string().regex(/^[a-z][0-9a-f]{10}\.[a-z]{3,6}$/);
const Named = z.object({ name: JailName });
const Slot = z.int().min(0).max(MAX_GUESTS);
const Words = z.array(z.string().max(8_192)).min(1).max(1_024);
const Done = z.object({});

/** A command runs without privileges, and sees only the DRVM's own files, so the agent need not understand it. */
export const VmServices = {
  /** What a guest would boot with here. Emulation has no vendor or address limit. */
  'vm.describe': {
    params: z.object({ cpuFlags: z.array(z.string().max(50)).max(100).optional() }),
    result: z.object({
      accelerator: Accelerator,
      cpu: z.string(),
      machines: z.array(z.string()),
      vendor: z.string().optional(),
      addressBits: z.int().optional(),
      canGrow: FlagFor05,
    }),
  },
  /** The files of OVMF that make up a flash image, in their order. */
  'vm.findFirmware': { params: Done, result: z.array(z.string()) },
  /** Returns when the process listens on the socket `<name>.main`. With a slot it gets a tap. */
  'vm.start': {
    params: Named.extend({ command: Words, memoryMiB: z.int().min(1), slot: Slot.optional() }),
    result: Done,
  },
  /** Raises the memory of a process that runs. */
  'vm.charge': { params: Named.extend({ memoryMiB: z.int().min(1) }), result: Done },
  /** Returns when it is gone, with its last message. */
  'vm.kill': { params: Named, result: z.object({ message: z.string() }) },
  'vm.list': { params: Done, result: z.array(Named.extend({ isRunning: z.boolean(), cpuMs: z.number() })) },
  'vm.run': { params: z.object({ command: Words }), result: z.object({ output: z.string() }) },
  'vm.attachTap': { params: Named.extend({ slot: Slot }), result: Done },
  'vm.route': {
    params: z.object({ guests: z.array(z.object({ slot: Slot, index: z.int().min(0) })).max(MAX_GUESTS) }),
    result: Done,
  },
  /** An external host to which that guest has a TCP connection through this slice, as `address:port`. */
  'vm.findPeer': {
    params: z.object({ slot: Slot, uptimeSeconds: z.number() }),
    result: z.object({ peer: z.string().optional() }),
  },
  'home.shareQuota': LinuxServices['home.shareQuota'],
  'sftp.install': LinuxServices['sftp.install'],
  /** Makes the disk image `/applications/<name>.img`. */
  'vm.packApplication': { params: z.object({ name: ApplicationName }), result: Done },
} as const;

export const VmMethods = {
  ...VmServices,
  /** Lets the process `name` reach a socket of any slice, at `forwardedSocket`. `isSingleUse`: it cannot reconnect. */
  'vm.forward': {
    params: Named.extend({ index: z.int(), socket: SocketName, isSingleUse: z.boolean() }),
    result: Done,
  },
  /** The single-use sockets whose connections from that process have ended, and the `expected` ones that a former supervisor had. */
  'vm.listBroken': {
    params: Named.extend({ expected: z.array(SocketName).default([]) }),
    result: z.array(SocketName),
  },
} as const;
export type VmMethod = keyof typeof VmMethods;
export type VmParams<M extends VmMethod> = z.output<(typeof VmMethods)[M]['params']>;
export type VmResult<M extends VmMethod> = z.output<(typeof VmMethods)[M]['result']>;

export const ROUTER_SOCKET = 'router';
export const forwardedSocket = (socket: string): string => `to-${socket}`;
