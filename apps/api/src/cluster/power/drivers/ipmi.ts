import { type Localizable, msg } from '@drvs/contracts';
import { z } from 'zod';
import { driverFailed, type PowerDriver, unread } from './power-driver.js';
import { type ProgramOutcome, runProgram } from './run-program.js';

export const IpmiSettings = z.strictObject({
  /** Of the management controller. */
  host: z.string().regex(/^[A-Za-z0-9:._-]{1,253}$/, 'must be a host name or an address'),
  port: z.int().min(1).max(65_535).default(623),
  user: z.string().regex(/^[\x21-\x7e]{1,16}$/, 'must have at most 16 printable characters'),
  /** What the session asks of the controller: operator may switch, administrator is seldom needed. */
  privilege: z.enum(['user', 'operator', 'administrator']).default('operator'),
  /** 17 is HMAC-SHA256 with AES; 3 what old controllers offer. */
  cipherSuite: z.int().min(1).max(17).optional(),
  program: z.string().min(1).max(4096).default('ipmitool'),
});
export type IpmiSettings = z.infer<typeof IpmiSettings>;
export const IpmiSecret = z.strictObject({ password: z.string().min(1).max(20) });

const CALL_MS = 20_000;
/** Seconds that ipmitool waits for one response, and its number of attempts. */
const WAIT_S = 2;
const TRIES = 3;

/**
 * IPMI 2.0 over LAN (RMCP+) by `ipmitool`. The password is handed over in the environment (`-E`), where only root and
 * the same user can read it, and never among the arguments, which everybody can.
 */
export function ipmi(settings: IpmiSettings, password: string | undefined): PowerDriver {
  const { host, port, user, privilege, cipherSuite, program } = settings;
  const chassis = (words: readonly string[], signal: AbortSignal): Promise<ProgramOutcome> =>
    runProgram(
      [
        program,
        ...['-I', 'lanplus', '-H', host, '-p', String(port), '-U', user, '-E'],
        ...['-L', privilege.toUpperCase(), '-N', String(WAIT_S), '-R', String(TRIES)],
        ...(cipherSuite === undefined ? [] : ['-C', String(cipherSuite)]),
        ...words,
      ],
      { IPMITOOL_PASSWORD: password ?? '', IPMI_PASSWORD: password ?? '' },
      CALL_MS,
      signal,
    );
  const power = async (word: 'on' | 'off' | 'soft' | 'cycle', signal: AbortSignal): Promise<void> => {
    const outcome = await chassis(['chassis', 'power', word], signal);
    if (outcome.code === 0) return;
    // Completion code D5h: some controllers refuse a command that the power state makes pointless.
    if (/present state/i.test(outcome.stderr)) {
      const state = powerOf(await chassis(['chassis', 'power', 'status'], signal));
      if (word === 'cycle' && state === 'off') return power('on', signal);
      if (state === (word === 'soft' ? 'off' : word)) return;
    }
    throw driverFailed('ipmi', msg`power ${word} at ${host}:${port}: ${wordsOf(outcome)}`, hintFor(outcome));
  };
  return {
    name: 'ipmi',
    canCut: true,
    async status(signal) {
      const outcome = await chassis(['chassis', 'power', 'status'], signal);
      if (outcome.code !== 0) return unread(msg`${wordsOf(outcome)} (${hintFor(outcome)})`);
      const reported = powerOf(outcome);
      if (reported !== 'on' && reported !== 'off')
        return unread(msg`the controller responded: ${outcome.stdout.trim().slice(0, 200)}`);
      return {
        power: reported,
        watts: await watts(chassis, signal),
        detail: msg`chassis power is ${reported}`,
      };
    },
    on: (signal) => power('on', signal),
    off: (how, signal) => power(how === 'gently' ? 'soft' : 'off', signal),
    cycle: (signal) => power('cycle', signal),
  };
}

/** Many controllers have no meter (DCMI), which is no fault. */
async function watts(
  chassis: (words: readonly string[], signal: AbortSignal) => Promise<ProgramOutcome>,
  signal: AbortSignal,
): Promise<number | null> {
  const { code, stdout } = await chassis(['dcmi', 'power', 'reading'], signal);
  if (code !== 0) return null;
  const read = /instantaneous power reading:\s*(\d+)\s*watts/i.exec(stdout)?.[1];
  return read === undefined ? null : Number(read);
}

const powerOf = ({ stdout }: ProgramOutcome): Localizable | undefined =>
  /power is (on|off)/i.exec(stdout)?.[1]?.toLowerCase();

const wordsOf = ({ failure, stderr, stdout, code }: ProgramOutcome): Localizable =>
  failure ?? ((stderr.trim() || stdout.trim()).split('\n').at(-1)?.slice(0, 300) || msg`exit code ${code}`);

function hintFor({ failure, stderr }: ProgramOutcome): Localizable {
  if (failure?.includes('ENOENT'))
    return msg`Install ipmitool where the API runs (Debian: apt-get install ipmitool).`;
  if (/RAKP 2|unauthorized name|HMAC/i.test(stderr))
    return msg`Check the user, the password and the privilege level.`;
  if (/cipher/i.test(stderr)) return msg`Try another cipher suite: cipherSuite 3 for old controllers.`;
  return msg`Is the management controller reachable from the API, and is IPMI over LAN enabled on it?`;
}
