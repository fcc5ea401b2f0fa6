import {
  EINTR,
  EINVAL,
  type Endpoint,
  EPERM,
  ESRCH,
  INTERRUPT_MESSAGE,
  type Message,
  NOTIFY_MESSAGE,
  OK,
  PM,
} from '@drvs/drvmm-core';
import {
  PM_EXEC,
  PM_FORK,
  PM_GETAFFINITY,
  PM_GETGID,
  PM_GETGROUPS,
  PM_GETPGID,
  PM_GETPID,
  PM_GETPRIORITY,
  PM_GETRLIMIT,
  PM_GETUID,
  PM_KILL,
  PM_LOGIN,
  PM_MIGRATE,
  PM_PASSWD,
  PM_SETAFFINITY,
  PM_SETEGID,
  PM_SETEUID,
  PM_SETGID,
  PM_SETGROUPS,
  PM_SETPGID,
  PM_SETPRIORITY,
  PM_SETRLIMIT,
  PM_SETSID,
  PM_SETUID,
  PM_SIGACTION,
  PM_SPAWN,
  PM_TIMES,
  PM_WAITPID,
} from '../../../abi/pm-calls.js';
import type { Server, ServerPort } from '../../../abi/server.js';
import {
  getgid,
  getgroups,
  getuid,
  login,
  mayGovern,
  passwd,
  setegid,
  seteuid,
  setgid,
  setgroups,
  setuid,
} from './credentials.js';
import { childChanged, exec, fork, spawn, times, waitpid } from './forkexit.js';
import { getpgid, getpid, setpgid, setsid } from './getset.js';
import { kill, sigaction } from './signal.js';
import { type PmActions, type PmCall, PmState } from './state.js';
import type { ProcessTable } from './table.js';
import { getaffinity, getpriority, getrlimit, setaffinity, setpriority, setrlimit } from './terms.js';

/** The reply follows its end: the request is still open then, wherever its caller lives by then. */
const migrate: PmCall = (pm, caller, { words }) => {
  const target = words[2] === 0 ? caller : pm.table.byPid(words[2]!);
  const { endpoint } = caller;
  if (target === undefined || target.ending !== null) pm.reply(endpoint, ESRCH);
  else if (!mayGovern(caller, target)) pm.reply(endpoint, EPERM);
  else if (!pm.actions.hasNode(words[3]!)) pm.reply(endpoint, EINVAL);
  else {
    target.isPlaced = true;
    if (target.index === words[3] && target.state === 'alive') pm.reply(endpoint, OK);
    else pm.actions.migrate(target, words[3]!, (status) => pm.reply(endpoint, status));
  }
};

const CALLS: ReadonlyMap<number, PmCall> = new Map([
  [PM_FORK, fork],
  [PM_WAITPID, waitpid],
  [PM_GETPID, getpid],
  [PM_SETUID, setuid],
  [PM_GETUID, getuid],
  [PM_KILL, kill],
  [PM_TIMES, times],
  [PM_SETGID, setgid],
  [PM_GETGID, getgid],
  [PM_EXEC, exec],
  [PM_SETSID, setsid],
  [PM_SIGACTION, sigaction],
  [PM_SETEUID, seteuid],
  [PM_SETEGID, setegid],
  [PM_MIGRATE, migrate],
  [PM_SPAWN, spawn],
  [PM_SETPGID, setpgid],
  [PM_GETPGID, getpgid],
  [PM_GETPRIORITY, getpriority],
  [PM_SETPRIORITY, setpriority],
  [PM_GETRLIMIT, getrlimit],
  [PM_SETRLIMIT, setrlimit],
  [PM_GETAFFINITY, getaffinity],
  [PM_SETAFFINITY, setaffinity],
  [PM_GETGROUPS, getgroups],
  [PM_SETGROUPS, setgroups],
  [PM_LOGIN, login],
  [PM_PASSWD, passwd],
]);

/** Whether the call starts a process or a program, which takes several round trips to a node. */
export const beginsWork = (server: Endpoint, type: number): boolean =>
  server === PM && (type === PM_FORK || type === PM_SPAWN || type === PM_EXEC);

/**
 * The process manager: the calls that guests make about processes. It decides by its table alone; what kernels and
 * files have to do for a call, its actions have done.
 */
export class Pm implements Server {
  readonly endpoint = PM;
  /** Its tables. */
  readonly state: PmState;

  constructor(port: ServerPort, table: ProcessTable, actions: PmActions) {
    this.state = new PmState(port, table, actions);
    table.onNews = (parent) => childChanged(this.state, parent);
  }

  onMessage(message: Message, data: Uint8Array): void {
    if (message.type === NOTIFY_MESSAGE) {
      // Users and nodes take slots without a message.
      this.state.table.slots.check();
      this.state.port.notify(message.source);
      return;
    }
    const caller = this.state.table.byEndpoint(message.source);
    if (message.type === INTERRUPT_MESSAGE) {
      if (this.state.waiting.delete(message.source)) this.state.reply(message.source, EINTR);
      return;
    }
    const call = CALLS.get(message.type);
    if (caller === undefined) this.state.reply(message.source, EPERM);
    else if (call === undefined) this.state.reply(message.source, EINVAL);
    else call(this.state, caller, message, data);
  }

  onCancelled(caller: Endpoint): void {
    this.state.waiting.delete(caller);
  }

  /** Those who wait for a child are given back, so that PM owes nobody a reply; only while servers are paused. */
  putBackWaiting(): void {
    const { waiting, port } = this.state;
    for (const [caller, request] of waiting) port.putBack(caller, request, NO_BYTES);
    waiting.clear();
  }
}

const NO_BYTES = new Uint8Array(0);
