import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import {
  chmodSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { copyHostEtc } from './host-etc.js';
import { makePublicFolder, writeReadable } from './public-files.js';

let folder: string;
const host = (path: string): string => join(folder, 'etc', path);
const copy = (path: string): string => join(folder, 'copy', path);
beforeEach(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), 'drvs-etc-')));
});
afterEach(() => rmSync(folder, { recursive: true }));

function put(path: string, content = path): void {
  makePublicFolder(dirname(host(path)));
  writeReadable(host(path), content);
}

function link(path: string, target: string): void {
  makePublicFolder(dirname(host(path)));
  symlinkSync(target, host(path));
}

/** @returns the regular files of the copy */
async function copied(): Promise<string[]> {
  await copyHostEtc(copy(''), host(''));
  const listing = execFileSync('find', [copy(''), '-type', 'f', '-printf', '%P\\n'], { encoding: 'utf8' });
  return listing.trim().split('\n').sort();
}

test("a Red Hat system's authorities, OpenSSL settings and BLAS selection are copied", async () => {
  const files = [
    'flexiblas64rc.d/netlib.conf',
    'flexiblasrc',
    'flexiblasrc.d/openblas-openmp.conf',
    'pki/ca-trust/extracted/java/cacerts',
    'pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
    'pki/ca-trust/source/anchors/campus.crt',
    'pki/tls/openssl.cnf',
    'rocky-release',
  ];
  const links = {
    'pki/java/cacerts': 'pki/ca-trust/extracted/java/cacerts',
    'pki/tls/cert.pem': 'pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
    'pki/tls/certs/ca-bundle.crt': 'pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
    'pki/tls/certs/ipa.crt': 'ipa/ca.crt',
    'redhat-release': 'rocky-release',
    'ssl/openssl.cnf': 'pki/tls/openssl.cnf',
  };
  for (const path of [...files, 'ipa/ca.crt', 'ipa/default.conf']) put(path);
  for (const [path, target] of Object.entries(links)) link(path, host(target));
  link('ssl/certs', '/etc/pki/tls/certs/none');
  link('localtime', '/usr/share/zoneinfo/UTC');

  expect(await copied()).toEqual([...files, ...Object.keys(links)].sort());
  for (const [path, target] of Object.entries(links)) expect(readFileSync(copy(path), 'utf8')).toBe(target);
  expect(readlinkSync(copy('ssl/certs'))).toBe('/etc/pki/tls/certs/none');
  expect(readlinkSync(copy('localtime'))).toBe('/usr/share/zoneinfo/UTC');
});

test('no secret is copied, neither directly nor through a link', async () => {
  const secrets = [
    'R/closed',
    'R/private/a',
    'R/Renviron.site',
    'java/jmxremote.password',
    'pki/tls/private/a.key',
    '../outside',
  ];
  for (const [index, path] of secrets.entries()) {
    put(path);
    link(`fonts/${index}`, host(path));
  }
  for (const path of [
    'fonts/open.conf',
    'pip.conf',
    'mysql/my.cnf',
    'pki/entitlement/1-key.pem',
    'ssl/openssl.cnf',
  ])
    put(path);
  const { privateKey } = generateKeyPairSync('ed25519');
  put('pki/tls/certs/server.pem', privateKey.export({ type: 'pkcs8', format: 'pem' }).toString());
  link('alternatives/my.cnf', host('mysql/my.cnf'));
  link('fonts/folder', host('mysql'));
  chmodSync(host('R/closed'), 0o640);
  for (const path of ['R/private', 'ssl']) chmodSync(host(path), 0o750);

  expect(await copied()).toEqual(['fonts/open.conf']);
});
