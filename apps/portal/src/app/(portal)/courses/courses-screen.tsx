'use client';
import { Anchor, Stack } from '@mantine/core';
import { IconPlus } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useFormatter, useTranslations } from 'next-intl';
import type { CoursesQuery as QueryData } from '@/gen/graphql';
import { CoursesQuery } from '@/graphql/courses';
import { CourseQuotasQuery } from '@/graphql/teaching';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { byName } from '@/parts/by-name';
import { Empty } from '@/parts/empty';
import Link from '@/parts/link';
import { ListTable } from '@/parts/list-table';
import { useAllPages } from '@/parts/lists/use-all-pages';
import { ScreenHead } from '@/parts/screen-head';
import { Tag } from '@/parts/tag';
import { Trouble } from '@/parts/trouble';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, useViewer } from '@/session/session';
import { courseHref } from './course-href';

const CourseQuotasPanel = dynamic(() => import('./course-quotas-panel'), { ssr: false });

const REFRESH_MS = 10_000;
const coursesOf = ({ courses }: QueryData) => courses;

export function CoursesScreen() {
  const t = useTranslations('courses');
  const tDrvms = useTranslations('drvms');
  const format = useFormatter();
  const { role } = useViewer();
  const mayManage = mayManageDrvms(role);
  const quotas = usePolledQuery({ query: CourseQuotasQuery, pause: role !== 'member' }).data?.courseQuotas;
  const { items, error, refresh } = useAllPages(CoursesQuery, coursesOf, REFRESH_MS);

  if (!items) return <Awaited error={error} onRetry={refresh} height={240} />;
  const courses = items.toSorted((a, b) => byName(a.state, b.state) || byName(a.name, b.name));
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t('what')}>
        {(mayManage || !!quotas?.length) && (
          <ActionButton icon={IconPlus} iconSize={18} component={Link} href="/courses/new">
            {t('create')}
          </ActionButton>
        )}
      </ScreenHead>
      {error && <Trouble error={error} />}
      {courses.length === 0 ? (
        <Empty title={t('none')} hint={t('noneHint')} />
      ) : (
        <ListTable
          label={t('title')}
          isLoose
          hasHover
          heads={[
            tDrvms('name'),
            tDrvms('state'),
            tDrvms('department'),
            t('people'),
            tDrvms('title'),
            t('lastDay'),
          ]}
        >
          {courses.map((course) => (
            <tr key={course.id}>
              <td>
                <Anchor component={Link} href={courseHref(course)} inherit fw={600}>
                  {course.name}
                </Anchor>
              </td>
              <td>
                <Tag color={course.state === 'active' ? 'teal' : 'gray'}>{t(`states.${course.state}`)}</Tag>
              </td>
              <td>{course.tenant}</td>
              <td>{t('accepted', { accepted: course.accepted, people: course.people })}</td>
              <td>{t('running', { running: course.running, drvms: course.drvms })}</td>
              <td>
                {course.endsAt
                  ? format.dateTime(new Date(course.endsAt), { dateStyle: 'medium' })
                  : t('noEnd')}
              </td>
            </tr>
          ))}
        </ListTable>
      )}
      {mayManage && <CourseQuotasPanel />}
    </Stack>
  );
}
