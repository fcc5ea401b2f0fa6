// A teacher's feedback and course quota, and a student's restriction.
import { writeFile } from 'node:fs/promises';
import { beforeAll, expect, jest, test } from '@jest/globals';
import { Member } from '../member.js';
import type { ReleaseStack } from '../release-stack.js';

jest.setTimeout(240_000);

const ASSIGNMENTS = 'courses/optics/assignments';
const RETURNED = 'optics-maria:/home/feedback/first/notes.txt';

export function feedbackTests(site: ReleaseStack) {
  const { drvs, rest } = site;
  const maria = new Member(site, 'maria');
  const give = (comment: string, notes: string) =>
    rest('PUT', `${ASSIGNMENTS}/first/feedback/maria`, {
      comment,
      files: [{ path: 'notes.txt', content: btoa(notes) }],
    });
  const receipts = async () => (await maria.rest('GET', 'receipts')).items;
  let stored: object[];

  beforeAll(async () => {
    await maria.create();
    await drvs('user restrict maria');
    await rest('POST', 'users', { name: 'teacher', tenant: 'physics', role: 'member' });
    await rest('PUT', 'course-quotas/teacher', { drvms: 7 });
    await writeFile(site.local('roster.csv'), 'username\nmaria\n');
    await drvs('template create class --tenant physics --dvos linux --cpu 1 --memory 300Mi --disk 1Gi');
    await drvs('course create optics --tenant physics --template class --roster roster.csv --no-invitations');
    await rest('POST', ASSIGNMENTS, {
      name: 'first',
      path: '/home/first',
      dueAt: new Date(Date.now() + 86_400_000),
    });
    await give('¡Muy bien!', '8');
    stored = await receipts();
  });

  test("its feedback reaches the student, and the returned file is still the teacher's to replace", async () => {
    expect(stored).toMatchObject([{ feedback: { comment: '¡Muy bien!', files: ['notes.txt'] } }]);
    expect(await receipts()).toMatchObject(stored);
    await site.expectFile(RETURNED, Buffer.from('8'));
    await give('Better', '9');
    await site.expectFile(RETURNED, Buffer.from('9'));
  });

  test('its course quota is kept, and its restricted student sees no other DRVM', async () => {
    expect(await site.stack.list('course-quotas')).toMatchObject([{ user: 'teacher', drvms: 7 }]);
    expect((await maria.rest('GET', 'drvms')).items).toMatchObject([{ name: 'optics-maria' }]);
  });
}
