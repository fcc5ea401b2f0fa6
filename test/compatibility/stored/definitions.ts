// Apply files, courses, groups and shares.
import { writeFile } from 'node:fs/promises';
import { expect, jest, test } from '@jest/globals';
import { RECORDING_LIFETIME_DAYS, type StoredSite } from '../stored-site.js';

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
        lease: { forSeconds: ${RECORDING_LIFETIME_DAYS * 86_400} }
    drvms:
      demo: { template: lab }
`;

export function definitionTests(site: StoredSite) {
  const { drvs } = site;

  const stored = site.store('definitions', async () => {
    await writeFile(site.local('written.yaml'), APPLY_FILE);
    await drvs('apply -f written.yaml');
    await writeFile(site.local('roster.csv'), 'username,full name\nlucia,Lucía Núñez\n');
    await drvs('course create acids --tenant chemistry --template small --roster roster.csv --yes');
    await drvs('user create tutor --tenant chemistry --role member');
    await drvs('drvm share acids-lucia tutor --access use');
    return {
      course: await drvs('course show acids'),
      shares: await drvs('drvm shares acids-lucia'),
      files: { written: APPLY_FILE, exported: (await site.stack.drvs('export')).stdout },
    };
  });

  test.each(['written', 'exported'])('its %s apply file needs no change', async (name) => {
    await writeFile(site.local('apply.yaml'), stored.files[name]);
    expect(await drvs('apply -f apply.yaml --dry-run')).toMatchObject({ changes: [] });
  });

  test('its course and its shares are as they were', async () => {
    expect(await drvs('course show acids')).toMatchObject(stored.course);
    expect(await drvs('drvm shares acids-lucia')).toMatchObject(stored.shares);
  });
}
