import { connect } from 'node:net';
import {
  LOCAL_POWER_LINE_MAX_BYTES,
  LocalPowerAnswer,
  type LocalPowerRequest,
  messageOf,
  msg,
} from '@drvs/contracts';
import { CALL_WITHIN_MS, driverFailed, type PowerDriver, unread } from './power-driver.js';

/** Containers get half a minute to end; the supervisor responds when they have. */
const RESPONSE_TIMEOUT_MS = 2 * CALL_WITHIN_MS;

/**
 * Asks the supervisor of a stack on this machine.
 * @throws Error when nobody listens, or the response is malformed
 */
export function askSupervisor(
  path: string,
  request: LocalPowerRequest,
  signal: AbortSignal,
): Promise<LocalPowerAnswer> {
  return new Promise((resolve, reject) => {
    const socket = connect({
      path,
      signal: AbortSignal.any([signal, AbortSignal.timeout(RESPONSE_TIMEOUT_MS)]),
    });
    let text = '';
    socket.setEncoding('utf8');
    socket.on('connect', () => socket.write(`${JSON.stringify(request)}\n`));
    socket.on('data', (chunk: string) => {
      text += chunk;
      if (text.length > LOCAL_POWER_LINE_MAX_BYTES) socket.destroy(new Error('the response is too long'));
    });
    socket.on('error', reject);
    socket.on('end', () => {
      try {
        resolve(LocalPowerAnswer.parse(JSON.parse(text)));
      } catch (error) {
        reject(new Error('the supervisor sent no valid response', { cause: error }));
      }
    });
  });
}

/** Switches an agent that stands for a node on this machine: its process and its containers end, and start again. */
export function localSupervisor(path: string | null, node: string): PowerDriver {
  const ask = async (what: LocalPowerRequest['do'], signal: AbortSignal) => {
    if (path === null)
      throw driverFailed(
        'local',
        'no local supervisor is configured',
        'This driver is for nodes started by `drvs up`.',
      );
    let response: LocalPowerAnswer;
    try {
      response = await askSupervisor(path, { do: what, node }, signal);
    } catch (error) {
      throw driverFailed(
        'local',
        msg`the supervisor does not respond: ${messageOf(error)}`,
        'See `drvs status`.',
        error,
      );
    }
    if ('power' in response) return response;
    throw driverFailed(
      'local',
      'error' in response ? response.error : 'the response does not match the request',
      'See `drvs status`.',
    );
  };
  return {
    name: 'local',
    canCut: true,
    status: (signal) =>
      ask('status', signal).then(
        ({ power, detail }) => ({ power, watts: null, detail }),
        (error: Error) => unread(messageOf(error)),
      ),
    on: async (signal) => {
      await ask('on', signal);
    },
    off: async (how, signal) => {
      await ask(how === 'gently' ? 'off' : 'cut', signal);
    },
    async cycle(signal) {
      await ask('cut', signal);
      await ask('on', signal);
    },
  };
}
