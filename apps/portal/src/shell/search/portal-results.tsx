/** What the search finds in the portal. Each list is one that the API gives the viewer anyway, so it has their rights. */
import { useDebouncedValue } from '@mantine/hooks';
import { IconBox, IconPlus, IconSchool, IconServer, IconStack2, IconUser } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useQuery } from 'urql';
import { courseHref } from '@/app/(portal)/courses/course-href';
import type * as Gql from '@/gen/graphql';
import { CoursesQuery } from '@/graphql/courses';
import { JobHistoryQuery, JobQueuesQuery } from '@/graphql/jobs';
import {
  PaletteDrvmsQuery,
  PaletteNodesQuery,
  PalettePeopleQuery,
  PaletteStudentsQuery,
} from '@/graphql/palette';
import { drvmHref, jobHref, nodeHref } from '@/parts/links';
import { useAllPages } from '@/parts/lists/use-all-pages';
import { mayManageDrvms, useViewer } from '@/session/session';
import { usePlaces } from '../places';
import { type Result, ResultGroup } from './result-group';

const TYPING_PAUSE_MS = 200;
const PAST_JOBS = 6;
/** A teacher's students take one request for each course. */
const MAX_ROSTERS = 20;

interface Props {
  words: string;
}

const drvmsOf = ({ drvms }: Gql.PaletteDrvmsQuery) => drvms;
const nodesOf = ({ nodes }: Gql.PaletteNodesQuery) => nodes;
const usersOf = ({ users }: Gql.PalettePeopleQuery) => users;
const coursesOf = ({ courses }: Gql.CoursesQuery) => courses;
const queuesOf = ({ jobQueues: { nodes, pageInfo } }: Gql.JobQueuesQuery) => ({
  pageInfo,
  nodes: nodes.map((queue) => ({ ...queue, id: queue.drvmId })),
});
const joined = (...texts: (string | null | undefined)[]): string => texts.filter(Boolean).join(' · ');

export function PortalResults({ words }: Props): ReactNode {
  const t = useTranslations('palette');
  const tShell = useTranslations('shell');
  const tHistory = useTranslations('jobHistory');
  const { role } = useViewer();
  const places = usePlaces();
  const has = (screen: string): boolean => places.some(({ key }) => key === screen);
  const screens: Result[] = places.map(({ href, key, icon }) => ({ href, label: tShell(key), icon }));
  screens.push({ href: '/account', label: tShell('account'), icon: IconUser });
  if (has('jobs')) screens.push({ href: '/jobs/history', label: tHistory('title'), icon: IconStack2 });
  if (mayManageDrvms(role)) screens.push({ href: '/drvms/new', label: t('createDrvm'), icon: IconPlus });
  return (
    <>
      <ResultGroup title={t('goTo')} results={screens} words={words} limit={screens.length} />
      {words !== '' && (
        <>
          <Drvms words={words} />
          {has('courses') && <Courses words={words} />}
          {has('departments') && <People words={words} />}
          {has('jobs') && <ActiveJobs words={words} />}
          {has('jobs') && <PastJobs words={words} />}
          <Nodes words={words} />
        </>
      )}
    </>
  );
}

function useStateName(namespace: 'states' | 'jobs.states' | 'courses.states'): (state: string) => string {
  const t = useTranslations(namespace);
  return (state) => (t.has(state) ? t(state) : state);
}

function Drvms({ words }: Props): ReactNode {
  const t = useTranslations('shell');
  const stateName = useStateName('states');
  const { items, error } = useAllPages(PaletteDrvmsQuery, drvmsOf);
  const results = items?.map(({ id, name, tenant, state }) => ({
    href: drvmHref(name, id),
    label: name,
    description: joined(tenant, stateName(state)),
    icon: IconBox,
  }));
  return <ResultGroup title={t('drvms')} {...{ results, words, error }} />;
}

function Nodes({ words }: Props): ReactNode {
  const t = useTranslations('palette');
  const stateName = useStateName('states');
  const { items, error } = useAllPages(PaletteNodesQuery, nodesOf);
  const results = items?.map(({ name, state }) => ({
    href: nodeHref(name),
    label: name,
    description: stateName(state),
    icon: IconServer,
  }));
  return <ResultGroup title={t('nodes')} {...{ results, words, error }} />;
}

function Courses({ words }: Props): ReactNode {
  const t = useTranslations('shell');
  const stateName = useStateName('courses.states');
  const isTeacher = useViewer().role === 'member';
  const { items, error } = useAllPages(CoursesQuery, coursesOf);
  const results = items?.map((course) => ({
    href: courseHref(course),
    label: course.name,
    description: joined(course.tenant, stateName(course.state)),
    icon: IconSchool,
  }));
  const taught = isTeacher ? items?.filter(({ state }) => state === 'active').slice(-MAX_ROSTERS) : [];
  return (
    <>
      <ResultGroup title={t('courses')} {...{ results, words, error }} />
      {taught?.map((course) => (
        <Students key={course.id} course={course} words={words} />
      ))}
    </>
  );
}

function Students({ course, words }: Props & { course: Gql.CourseFieldsFragment }): ReactNode {
  const t = useTranslations('palette');
  const [{ data, error }] = useQuery({ query: PaletteStudentsQuery, variables: { course: course.id } });
  const results = data?.courseMembers.map((member) =>
    personAt(courseHref(course), { ...member, name: member.user }),
  );
  return <ResultGroup title={t('students', { course: course.name })} {...{ results, words, error }} />;
}

function People({ words }: Props): ReactNode {
  const t = useTranslations('departments');
  const { items, error } = useAllPages(PalettePeopleQuery, usersOf);
  const results = items?.map((person) => personAt('/departments', person));
  return <ResultGroup title={t('people')} {...{ results, words, error }} />;
}

/** @param list the screen that lists the person, and opens filtered by their name */
function personAt(
  list: string,
  { name, displayName, email }: { name: string; displayName?: string | null; email?: string | null },
): Result {
  return {
    href: `${list}?q=${encodeURIComponent(name)}`,
    label: displayName || name,
    description: joined(displayName && name, email === name ? null : email),
    icon: IconUser,
  };
}

function ActiveJobs({ words }: Props): ReactNode {
  const t = useTranslations('shell');
  const stateName = useStateName('jobs.states');
  const [search] = useDebouncedValue(words, TYPING_PAUSE_MS);
  const { items, error } = useAllPages(JobQueuesQuery, queuesOf, undefined, search);
  const results = items?.flatMap(({ drvm, drvmId, jobs }) =>
    jobs.map(({ id, name, user, state }) => ({
      href: jobHref({ name: drvm, id: drvmId }, id),
      label: `${id} ${name}`,
      description: joined(drvm, user, stateName(state)),
      icon: IconStack2,
    })),
  );
  return <ResultGroup title={t('jobs')} {...{ results, words, error }} />;
}

function PastJobs({ words }: Props): ReactNode {
  const t = useTranslations('jobHistory');
  const stateName = useStateName('jobs.states');
  const [name] = useDebouncedValue(words, TYPING_PAUSE_MS);
  const [{ data, error, fetching }] = useQuery({
    query: JobHistoryQuery,
    variables: { first: PAST_JOBS, filter: { name } },
  });
  const jobs = name === words && !fetching ? data?.jobHistory.nodes : undefined;
  const results = jobs?.map(({ id, number, count, name, drvm, drvmId, user, state, hasPage }) => ({
    href: hasPage
      ? jobHref({ name: drvm, id: drvmId }, count > 1 ? String(number) : id)
      : `/jobs/history?${new URLSearchParams({ drvm, id: drvmId, name })}`,
    label: `${id} ${name}`,
    description: joined(drvm, user, stateName(state)),
    icon: IconStack2,
  }));
  return <ResultGroup title={t('title')} {...{ results, error }} />;
}
