// A small university on a running stack, as the pictures of the portal show it: departments with people, DRVMs over several nodes
// with programs that compute and wait in them, a node that is switched off, a request for more, an alert.
// On request it also has a linux DRVM with a job that has run, which needs root and conda-forge.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import pg from 'pg';

const DRVMS = [
  {
    tenant: 'fisica',
    name: 'galaxias',
    cpu: 0.45,
    memoryMiB: 3072,
    diskGiB: 3,
    nodes: ['node1', 'node2', 'node3'],
  },
  { tenant: 'fisica', name: 'aula', cpu: 0.2, memoryMiB: 1024, diskGiB: 2, nodes: ['node3', 'node4'] },
  {
    tenant: 'quimica',
    name: 'moleculas',
    cpu: 0.3,
    memoryMiB: 2048,
    diskGiB: 3,
    nodes: ['node1', 'node2', 'node4'],
  },
  { tenant: 'biologia', name: 'genoma', cpu: 0.2, memoryMiB: 1536, diskGiB: 2, nodes: ['node2', 'node4'] },
];
const QUOTAS = {
  fisica: { cpu: 0.8, memoryMiB: 6144, diskGiB: 12 },
  quimica: { cpu: 0.4, memoryMiB: 3072, diskGiB: 4 },
  biologia: { cpu: 0.6, memoryMiB: 4096, diskGiB: 8 },
  historia: { cpu: 0.4, memoryMiB: 2048, diskGiB: 4 },
};
const PEOPLE = [
  { name: 'rosa', role: 'supra-admin' },
  { name: 'ana', tenant: 'fisica', role: 'tenant-admin' },
  { name: 'marta', tenant: 'fisica', role: 'member' },
  { name: 'carlos', tenant: 'quimica', role: 'tenant-admin' },
  { name: 'sofia', tenant: 'biologia', role: 'tenant-admin' },
  { name: 'hector', tenant: 'biologia', role: 'member' },
  { name: 'lucia', tenant: 'historia', role: 'tenant-admin' },
];
const PROGRAMS = [
  { drvm: 'galaxias', program: '/bin/primes', name: 'orbits', node: 'node1' },
  {
    drvm: 'galaxias',
    program: '/bin/sh',
    args: ['-c', 'while sleep 3; do date; df /; done'],
    name: 'sh',
    node: 'node2',
  },
  {
    drvm: 'galaxias',
    program: '/bin/sh',
    args: ['-c', 'sleep 100000 | tee /tmp/log'],
    name: 'sh',
    node: 'node3',
  },
  { drvm: 'aula', program: '/bin/primes', name: 'primes', node: 'node3' },
  { drvm: 'moleculas', program: '/bin/burn', args: ['100000000'], name: 'fold', node: 'node4' },
  {
    drvm: 'genoma',
    program: '/bin/sh',
    args: ['-c', 'while sleep 60; do uptime; done'],
    name: 'sh',
    node: 'node2',
  },
];
/** It asks for far more memory than it uses, so that its page suggests less. */
const JOB_SCRIPT = `#!/bin/bash
#SBATCH --job-name=drift --mem=1G --time=30
python3 -u - <<'END'
import numpy as np
random, runs = np.random.default_rng(1), []
for size in (50, 100, 200, 400, 800):
    p = np.full(3_000_000, 0.5)
    for generation in range(50):
        p = random.binomial(size, p) / size
    runs.append(p)
    print(f"N={size}: heterozygosity {np.mean(2 * p * (1 - p)):.4f}")
END
`;
/** Nobody holds anything of it. */
const SPARE_NODE = 'node5';
export const NODES = 5;

/** Working hours are busier than the night, when nodes sleep; each row has a rhythm of its own. */
const WAVE = (row, at = 'at') =>
  `(0.6 + 0.3 * sin(extract(epoch FROM ${at}) / 500 + hashtext(${row}::text) % 7) + 0.1 * random())`;
const SINCE_MONTH = `generate_series(date_trunc('month', now()), date_trunc('hour', now()) - interval '1 hour', '1 hour') AS at`;
const IS_NIGHT = `extract(hour FROM at) NOT BETWEEN 8 AND 21`;
/** What would have been measured, had all this been there since the month began. */
const PAST = [
  `INSERT INTO telemetry_10s SELECT past.*
    FROM (SELECT DISTINCT ON (subject) * FROM telemetry_10s ORDER BY subject, at DESC) AS last,
      generate_series(date_bin('10 s', now() - interval '70 min', 'epoch'),
        (SELECT min(at) - interval '10 s' FROM telemetry_10s), '10 s') AS step,
      jsonb_populate_record(NULL::telemetry_10s, to_jsonb(last) || jsonb_build_object('at', step, 'cpu', last.cpu_max * ${WAVE('last.subject', 'step')},
        'memory', last.memory * (0.9 + 0.1 * ${WAVE('last.subject', 'step')}))) AS past`,
  `INSERT INTO energy_hour (hour, node_id, joules, all_on_joules, on_seconds, off_seconds)
    SELECT at, id, CASE WHEN off THEN 7200 ELSE joules END,
      CASE WHEN off THEN 3600 * 38 ELSE joules END, CASE WHEN off THEN 0 ELSE 3600 END,
      CASE WHEN off THEN 3600 ELSE 0 END
    FROM node, ${SINCE_MONTH}, LATERAL (SELECT name = 'node5' OR name = 'node4' AND ${IS_NIGHT} AS off, 3600 * (38 + 14 * ${WAVE('id')}) AS joules) AS power
    ON CONFLICT DO NOTHING`,
  `INSERT INTO energy_share (hour, drvm_id, drvm, tenant_id, joules)
    SELECT at, id, name, tenant_id, 3600 * 34 * ${WAVE('id')} FROM drvm, ${SINCE_MONTH} ON CONFLICT DO NOTHING`,
  `UPDATE usage_span SET from_at = date_trunc('month', now()) WHERE to_at IS NULL`,
  `INSERT INTO usage_measured (drvm_id, node_id, hour, tenant_id, tenant, drvm, node, cpu_ms, memory_mib_ms, read_bytes,
      written_bytes, io_operations, received_bytes, sent_bytes)
    SELECT drvm_id, node_id, at, tenant_id, tenant, drvm, node, cpu_milli * 3600 * ${WAVE('slice_id')},
      memory_mib * 3600000.0 * 0.6 * ${WAVE('slice_id')}, 4e7 * ${WAVE('node_id')}, 9e7 * ${WAVE('drvm_id')}, 900, 6e7, 5e7
    FROM usage_span, ${SINCE_MONTH} WHERE to_at IS NULL ON CONFLICT DO NOTHING`,
];

async function giveItPast({ folder }) {
  const { database } = JSON.parse(await readFile(join(folder, 'data/stack.json'), 'utf8'));
  const password = (await readFile(join(folder, 'data/secrets/database-password'), 'utf8')).trim();
  const client = new pg.Client({
    host: '127.0.0.1',
    port: database.port,
    user: 'drvs',
    database: 'drvs',
    password,
  });
  await client.connect();
  /** Each node and each part of a DRVM has been measured once: the past is made like that. */
  const isMeasured = async () => {
    const { rows } = await client.query(`SELECT (SELECT count(DISTINCT subject) FROM telemetry_10s) >=
      (SELECT count(*) FROM slice) + (SELECT count(*) FROM node WHERE name <> '${SPARE_NODE}') AS "isSo"`);
    return rows[0].isSo;
  };
  try {
    while (!(await isMeasured())) await setTimeout(1_000);
    for (const statement of PAST) await client.query(statement);
  } finally {
    await client.end();
  }
}

async function untilSucceeded({ rest }, { id }) {
  for (;;) {
    const { state, error } = await rest('GET', `/operations/${id}/wait?timeoutSeconds=20`);
    if (state === 'succeeded') return;
    if (error) throw new Error(`${error.message}`);
  }
}

/** A job that the stack's token submitted would show the token as its user. */
async function submitAs({ url }, person, drvm, script) {
  const post = async (path, body, headers) => {
    const response = await fetch(`${url}/api/v1${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
    });
    if (!response.ok) throw new Error(`POST ${path}: ${await response.text()}`);
    return response;
  };
  const login = await post('/auth/login', person);
  const cookies = login.headers.getSetCookie().map((cookie) => cookie.split(';')[0]);
  const session = { cookie: cookies.join('; '), 'x-csrf-token': (await login.json()).csrfToken };
  return (await post(`/drvms/${drvm}/jobs`, { script }, session)).json();
}

/**
 * Adds the linux DRVM `poblaciones` in a department of its own, and waits until its job 1 has completed.
 * @returns the password of the job's user, by name
 */
export async function addLinuxDrvm(stack) {
  const { rest } = stack;
  const [tenant, environment] = ['ecologia', 'science'];
  await rest('POST', '/tenants', { name: tenant, quota: {}, allowedDvos: ['linux'] });
  const software = { name: environment, tenant, packages: ['numpy', 'matplotlib-base'] };
  await untilSucceeded(stack, await rest('POST', '/environments', software));
  const size = { cpu: 0.7, memoryMiB: 2048, diskGiB: 2, nodes: ['node1'] };
  const drvm = { name: 'poblaciones', tenant, dvos: 'linux', environment, ...size };
  await untilSucceeded(stack, (await rest('POST', '/drvms', drvm)).operation);
  const { name, password } = await rest('POST', '/users', { name: 'elena', tenant, role: 'member' });
  const { id } = await submitAs(stack, { name, password }, drvm.name, JOB_SCRIPT);
  for (;;) {
    const { state } = await rest('GET', `/drvms/${drvm.name}/jobs/${id}`);
    if (state === 'COMPLETED') return { [name]: password };
    if (!['PENDING', 'RUNNING', 'COMPLETING'].includes(state)) throw new Error(`job ${id} is ${state}`);
    await setTimeout(1_000);
  }
}

/** @param stack one without a demonstration, of so many nodes. @returns the people's passwords by name */
export async function fillCampus(stack) {
  const { rest } = stack;
  const ended = (operation) => untilSucceeded(stack, operation);
  for (const [name, quota] of Object.entries(QUOTAS)) await rest('POST', '/tenants', { name, quota });
  const passwords = {};
  for (const person of PEOPLE) passwords[person.name] = (await rest('POST', '/users', person)).password;
  for (const drvm of DRVMS) await ended((await rest('POST', '/drvms', drvm)).operation);
  for (const { drvm, ...program } of PROGRAMS) await rest('POST', `/drvms/${drvm}/processes`, program);
  await ended(await rest('POST', `/nodes/${SPARE_NODE}/drain`));
  await ended(await rest('POST', `/nodes/${SPARE_NODE}/power`, { power: 'off' }));
  await rest('POST', '/alert-rules', {
    name: 'cpu-short',
    metric: 'drvm.cpu',
    comparison: 'above',
    threshold: 40,
    clearThreshold: 10,
    severity: 'warning',
  });
  await rest('PUT', '/settings/energy.gramsCO2PerKWh', { value: 310 });
  await rest('POST', '/webhooks', {
    url: 'https://chat.example.org/hooks/drvs',
    description: 'Chat of the operators',
  });
  await rest('POST', '/schedules', { name: 'night', cron: '0 2 * * *', plan: { kind: 'consolidate' } });
  await rest('POST', '/quota-requests', {
    tenant: 'quimica',
    more: { cpu: 0.4, memoryMiB: 2048 },
    reason: 'Two more courses from March on',
  });
  await giveItPast(stack);
  return passwords;
}
