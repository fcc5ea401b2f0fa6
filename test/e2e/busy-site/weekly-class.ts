import { writeFileSync } from 'node:fs';
import { expect } from '@jest/globals';
import { enter } from '../interactive/applications.js';
import { addPerson, begin, folder, rest, run } from '../interactive/site.js';
import { drvs, until } from '../people/lab.js';

const untilDrvm = (student, fields) =>
  until(`the DRVM of ${student}`, async () => {
    expect(await rest('GET', `drvms/redes-${student}`)).toMatchObject(fields);
    return true;
  });

/** Two students get their DRVMs on the full cluster. Cora works past the end, and David does not. */
export async function expectWeeklyClass() {
  await addPerson('cora');
  writeFileSync(`${folder}/roster.csv`, 'username\ncora\ndavid\n');
  await drvs('template create aula --tenant fisica --dvos linux --cpu 500m --memory 256Mi');
  await drvs(`course create redes --template aula --roster ${folder}/roster.csv --no-invitations`);
  // The warning of its end is due from the start.
  await drvs('reservation set lab redes --start now --length 9m --weekly yes --course redes');
  for (const student of ['cora', 'david']) await untilDrvm(student, { state: 'running' });

  const notices = async (user) => (await rest('GET', 'expiry-notices', undefined, user)).items;
  expect(await notices('cora')).toMatchObject([{ kind: 'class', drvm: 'redes-cora', course: 'redes' }]);
  expect(await notices('beto')).toEqual([]);
  await run(
    `ssh redes-cora@drvs 'mkdir -p .local/bin; cd .local/bin; cat >jupyter-lab; chmod +x *' <${import.meta.dirname}/../interactive/server.py`,
    'cora',
  );
  const notebook = await enter('jupyterlab', 'cora', 'redes-cora');
  expect(JSON.parse((await notebook.get('/.drvs/memory-kills')).text).classWarning.stage).toBe('ending');
  const shell = begin('ssh -tt redes-cora@drvs 2>&1', 'cora');
  shell.type('kept=here\n');
  await shell.shows('drvs: the class ends in');

  const tomorrow = Temporal.Now.plainDateISO().add({ days: 1 });
  await drvs(`reservation set lab redes --start ${tomorrow}T12:00`);
  await untilDrvm('david', { state: 'stopped', suspended: true });
  shell.type('echo $kept-after\n');
  await shell.shows('here-after');

  // As at the end of her overtime.
  await drvs('drvm suspend redes-cora');
  shell.type('\n');
  await shell.shows('redes-cora waits for room, at place 1 in the line');
  await shell.stop();
}
