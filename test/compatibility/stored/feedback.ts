// A teacher's feedback and course quota, and a student's restriction.
import { writeFile } from 'node:fs/promises';
import { expect, jest, test } from '@jest/globals';
import { Member } from '../member.js';
import { afterRecordingLifetime, type StoredSite } from '../stored-site.js';

jest.setTimeout(240_000);

const ASSIGNMENTS = 'courses/optics/assignments';
const RETURNED = 'optics-nuria:/home/feedback/first/notes.txt';

export function feedbackTests(site: StoredSite) {
  const { drvs, rest } = site;
  const nuria = new Member(site, 'nuria');
  const give = (comment: string, notes: string) =>
    rest('PUT', `${ASSIGNMENTS}/first/feedback/nuria`, {
      comment,
      files: [{ path: 'notes.txt', content: btoa(notes) }],
    });
  const receipts = async () => (await nuria.rest('GET', 'receipts')).items;

  const stored = site.store('feedback', async () => {
    await drvs('user restrict nuria');
    await rest('POST', 'users', { name: 'teacher', tenant: 'physics', role: 'member' });
    await rest('PUT', 'course-quotas/teacher', { drvms: 7 });
    await writeFile(site.local('roster.csv'), 'username\nnuria\n');
    await drvs('template create seminar --tenant physics --dvos linux --cpu 1 --memory 300Mi --disk 1Gi');
    await drvs(
      'course create optics --tenant physics --template seminar --roster roster.csv --no-invitations',
    );
    await rest('POST', ASSIGNMENTS, {
      name: 'first',
      path: '/home/first',
      dueAt: afterRecordingLifetime(),
    });
    await give('¡Muy bien!', '8');
    return { receipts: await receipts() };
  });

  test("its feedback reaches the student, and the returned file is still the teacher's to replace", async () => {
    expect(stored.receipts).toMatchObject([{ feedback: { comment: '¡Muy bien!', files: ['notes.txt'] } }]);
    expect(await receipts()).toMatchObject(stored.receipts);
    await site.expectFile(RETURNED, Buffer.from('8'));
    await give('Better', '9');
    await site.expectFile(RETURNED, Buffer.from('9'));
  });

  test('its course quota is kept, and its restricted student sees no other DRVM', async () => {
    expect(await site.stack.list('course-quotas')).toMatchObject([{ user: 'teacher', drvms: 7 }]);
    expect((await nuria.rest('GET', 'drvms')).items).toMatchObject([{ name: 'optics-nuria' }]);
  });
}
