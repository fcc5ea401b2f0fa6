import type { LtiLinkView, LtiPlatformView } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { Exit } from '../failure.js';
import { renderFacts, renderTable } from '../output/table.js';
import type { Shell } from '../shell.js';
import { COURSE } from './course-roster.js';

const PLATFORM = '/lti/platforms/{platform}';
const LINK = '/courses/{course}/lti';

export function registerLti(program: Command, shell: Shell): void {
  const lti = program.command('lti').description('open courses from Moodle or Canvas');

  lti
    .command('register')
    .description('register a Moodle or Canvas site, or change its registration')
    .argument('<name>', 'it ends the names of its accounts, as in ana@moodle')
    .addOption(
      new Option('--kind <kind>', 'the platform').choices(['moodle', 'canvas']).makeOptionMandatory(),
    )
    .requiredOption('--site <url>', "the site's address")
    .requiredOption('--client-id <id>', 'the client ID that the site has given to DRVS')
    .option('--issuer <url>', 'only for a Canvas site that has changed its issuer')
    .action(
      async (
        platform: string,
        {
          site: url,
          ...options
        }: Pick<LtiPlatformView, 'kind' | 'clientId'> & { site: string; issuer?: string },
      ) => {
        shell.result(
          await shell.api.put(PLATFORM, { platform, body: { url, ...options } }),
          () => `${platform} is registered; a teacher links a course by opening DRVS from it there\n`,
        );
      },
    );

  lti
    .command('list')
    .alias('ls')
    .description('list the registered sites')
    .action(async () => {
      shell.table(
        (await shell.api.get('/lti/platforms')).items,
        'no sites; add one with `drvs lti register`',
        {
          NAME: 'name',
          KIND: 'kind',
          URL: 'url',
          'CLIENT ID': 'clientId',
          COURSES: 'courses',
        },
      );
    });

  lti
    .command('remove')
    .description('remove a site that has no linked courses; its students can no longer sign in from it')
    .argument('<name>')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (platform: string, { yes }: { yes?: boolean }) => {
      await shell.confirm(`Remove ${platform}, and disconnect its students from their accounts?`, yes);
      await shell.api.delete(PLATFORM, { platform });
      shell.result({ removed: platform }, () => `${platform} is removed\n`);
    });

  lti
    .command('show')
    .description("show a course's link, the students who wait for a DRVM, and the unsent marks")
    .argument('<course>', COURSE)
    .action(async (course: string) => shell.result(await shell.api.get(LINK, { course }), renderLink));

  lti
    .command('sync')
    .description("apply the platform's roster and send the unsent marks now")
    .argument('<course>', COURSE)
    .action(async (course: string) => {
      const result = await shell.api.post(`${LINK}/sync`, { course });
      shell.result(result, renderLink);
      if (result.link?.syncError || result.link?.unsentMarks.length) throw new Exit(1);
    });

  lti
    .command('unlink')
    .description('unlink a course; its people, DRVMs and marks stay')
    .argument('<course>', COURSE)
    .action(async (course: string) => {
      await shell.api.delete(LINK, { course });
      shell.result({ unlinked: course }, () => `${course} is unlinked\n`);
    });
}

function renderLink({ link }: { link: LtiLinkView | null }): string {
  if (link === null)
    return 'not linked; a teacher links it by opening DRVS from the course in Moodle or Canvas\n';
  const facts = renderFacts([
    ['Platform', link.platform],
    ['Course', link.title],
    ['Roster applied', link.syncedAt],
    ['Roster error', link.syncError?.message ?? null],
  ]);
  const waiting = [
    ...link.notEnrolled.map(({ name, error }) => [name, 'a DRVM', error.message]),
    ...link.unsentMarks.map(({ user, assignment, error }) => [
      user,
      `the mark of ${assignment}`,
      error?.message ?? '-',
    ]),
  ];
  return waiting.length === 0
    ? facts
    : `${facts}\n${renderTable(['STUDENT', 'WAITS FOR', 'CAUSE'], waiting)}`;
}
