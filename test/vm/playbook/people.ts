// People who keep logging in, changing things in the portal, submitting and uploading through the virtual address.
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../../support/stack.js';
import { type ServersSite, VIRTUAL_ADDRESS } from './servers-site.js';

const CURL =
  'curl -sf --noproxy "*" --cacert authority.crt --connect-timeout 1 -m 5 -H content-type:application/json';
const URL = `https://${VIRTUAL_ADDRESS}:3000`;
/** The command line takes a second of CPU time, which the failover would lack on a small machine. */
const PAUSES_MS = { login: 200, change: 200, submission: 2_000, upload: 2_000 };
type Kind = keyof typeof PAUSES_MS;
const KINDS = Object.keys(PAUSES_MS) as Kind[];

export async function startPeople(site: ServersSite, password: string) {
  const { csrfToken } = JSON.parse(
    await site.desk(`head -c 1M /dev/urandom >data
      ${CURL} -c cookies ${URL}/api/v1/auth/login -d '${JSON.stringify({ name: 'admin', password })}'`),
  );
  // The API commits the two changes in different ways.
  const change = (nth: number) => ({
    query: `mutation { createTenant(name: "t${nth}") { id } setQuota(tenant: "t${nth}", quota: { memoryMiB: ${nth} }) { id } }`,
  });
  const scripts: Record<Kind, (nth: number) => string> = {
    login: () => site.ssh('true'),
    change: (nth) =>
      `${CURL} -b cookies -H x-csrf-token:${csrfToken} ${URL}/graphql -d '${JSON.stringify(change(nth))}' | grep -v errors`,
    submission: (nth) =>
      `printf '#!/bin/sh\\necho ${nth} >>ran' | timeout 30 drvs job submit lab - --mem=20M`,
    upload: (nth) => `timeout 30 drvs cp data lab:upload-${nth}`,
  };
  const successes: { kind: Kind; nth: number; beganAtMs: number; endedAtMs: number }[] = [];
  let isStopping = false;
  const loops = KINDS.map(async (kind) => {
    for (let nth = 1; !isStopping; nth++) {
      const beganAtMs = Date.now();
      const { code } = await site.start(scripts[kind](nth)).done;
      if (code === 0) successes.push({ kind, nth, beganAtMs, endedAtMs: Date.now() });
      await sleep(PAUSES_MS[kind]);
    }
  });

  return {
    /** Waits for a success of each kind that began after that time. @returns the seconds until each has ended */
    async untilServed(sinceMs: number) {
      const seconds = {} as Record<Kind, number>;
      for (const kind of KINDS) {
        const { endedAtMs } = await eventually(`a ${kind} succeeds`, async () =>
          successes.find((one) => one.kind === kind && one.beganAtMs > sinceMs),
        );
        seconds[kind] = (endedAtMs - sinceMs) / 1000;
      }
      return seconds;
    },
    acknowledged: (kind: Kind) => successes.filter((one) => one.kind === kind).map(({ nth }) => nth),
    async [Symbol.asyncDispose]() {
      isStopping = true;
      await Promise.all(loops);
    },
  };
}
