// Apply files, courses, groups and shares.
import { writeFile } from 'node:fs/promises';
import { beforeAll, expect, jest, test } from '@jest/globals';
import type { ReleaseStack } from '../release-stack.js';

jest.setTimeout(240_000);

const APPLY_FILE = `version: 1
policy:
  parameters: { hotUtilisation: 0.75 }
templates:
  small: { cpu: 500m, memory: 256Mi, disk: 1Gi }
departments:
  chemistry:
    quota: { cpu: 6, memory: 8Gi, disk: none, devices: { gpu: 1 } }
    weight: 2
    allow: [linux]
    templates:
      lab:
        description: Uno por año
        cpu: 0.5
        memory: 256Mi
        disk: 1Gi
        onDemand: true
        lease: { forSeconds: 2592000 }
    drvms:
      demo: { template: lab }
`;

export function definitionTests(site: ReleaseStack) {
  const { drvs } = site;
  let course: object;
  let shares: object;

  beforeAll(async () => {
    await writeFile(site.local('written.yaml'), APPLY_FILE);
    await drvs('apply -f written.yaml');
    await writeFile(site.local('roster.csv'), 'username,full name\nmaria,María Núñez\n');
    await drvs('course create networks --tenant chemistry --template small --roster roster.csv --yes');
    await drvs('user create tutor --tenant chemistry --role member');
    await drvs('drvm share networks-maria tutor --access use');
    course = await drvs('course show networks');
    shares = await drvs('drvm shares networks-maria');
    await writeFile(site.local('exported.yaml'), (await site.stack.drvs('export')).stdout);
  });

  test.each(['written.yaml', 'exported.yaml'])('its apply file %s needs no change', async (file) => {
    expect(await drvs(`apply -f ${file} --dry-run`)).toMatchObject({ changes: [] });
  });

  test('its course and its shares are as they were', async () => {
    expect(await drvs('course show networks')).toMatchObject(course);
    expect(await drvs('drvm shares networks-maria')).toMatchObject(shares);
  });
}
