'use client';
import { Group, Stack, Text } from '@mantine/core';
import {
  IconCalendarPlus,
  IconDownload,
  IconFlag,
  IconMail,
  IconRefresh,
  IconTrash,
  IconUpload,
} from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { CourseQuery, HandOutsQuery } from '@/graphql/courses';
import { CourseQuotasQuery } from '@/graphql/teaching';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { MenuItem } from '@/parts/menu';
import { RowMenu } from '@/parts/row-menu';
import { ScreenHead } from '@/parts/screen-head';
import { Tag } from '@/parts/tag';
import { Trouble } from '@/parts/trouble';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, useViewer } from '@/session/session';
import type { CourseAction } from './course-dialog';
import { MembersPanel } from './members-panel';

const CourseDialog = dynamic(() => import('./course-dialog'), { ssr: false });
const HandOutsPanel = dynamic(() => import('./hand-outs-panel'), { ssr: false });

const AssignmentsPanel = dynamic(() => import('./assignments-panel'), { ssr: false });
const LtiPanel = dynamic(() => import('./lti-panel'), { ssr: false });
const SoftwarePanel = dynamic(() => import('./software-panel'), { ssr: false });
const StaffPanel = dynamic(() => import('./staff-panel'), { ssr: false });

const REFRESH_MS = 5_000;
const DELIVERY_REFRESH_MS = 2_000;

export function CourseScreen({ reference }: { reference: string }) {
  const t = useTranslations('courses');
  const tDepartments = useTranslations('departments');
  const format = useFormatter();
  const viewer = useViewer();
  const isAdmin = mayManageDrvms(viewer.role);
  const quotas = usePolledQuery({ query: CourseQuotasQuery, pause: viewer.role !== 'member' }).data
    ?.courseQuotas;
  const variables = { course: reference };
  const { data, error, refresh } = usePolledQuery({ query: CourseQuery, variables }, REFRESH_MS);
  // Each hand-out lists every DRVM, so they are polled only while one is being delivered.
  const [isDelivering, setDelivering] = useState(false);
  const sent = usePolledQuery(
    { query: HandOutsQuery, variables },
    isDelivering ? DELIVERY_REFRESH_MS : undefined,
  );
  const handOuts = sent.data?.courseHandOuts ?? [];
  if (isDelivering !== handOuts.some(({ pending }) => pending > 0)) setDelivering(!isDelivering);
  const [asked, setAsked] = useState<{ action: CourseAction; users?: string[] } | null>(null);

  if (!data) return <Awaited error={error} onRetry={refresh} height={240} />;
  const { course, courseMembers, courseStaff } = data;
  const mayManage = isAdmin || (course.owner === viewer.name && !!quotas?.length);
  const post = viewer.role === 'member' && courseStaff.find(({ user }) => user === viewer.name)?.role;
  const mayTeach = mayManage || post === 'teacher';
  const isActive = course.state === 'active';
  const date = (at: string) => format.dateTime(new Date(at), { dateStyle: 'long', timeStyle: 'short' });
  const button = (action: CourseAction, Icon: typeof IconUpload) => (
    <ActionButton icon={Icon} iconSize={18} variant="default" onClick={() => setAsked({ action })}>
      {t(`${action}.does`)}
    </ActionButton>
  );
  const item = (action: CourseAction, Icon: typeof IconUpload, isDanger = false) => (
    <MenuItem icon={Icon} isDanger={isDanger} onClick={() => setAsked({ action })}>
      {t(`${action}.does`)}
    </MenuItem>
  );
  return (
    <Stack gap="md">
      <ScreenHead title={course.name}>
        {post && !mayManage && (
          <Group gap="xs">
            {isActive && mayTeach && button('handOut', IconUpload)}
            {button('collect', IconDownload)}
          </Group>
        )}
        {mayManage && (
          <Group gap="xs">
            {isActive && button('handOut', IconUpload)}
            {button('collect', IconDownload)}
            {isActive ? button('sync', IconRefresh) : button('extend', IconCalendarPlus)}
            <RowMenu label={tDepartments('actionsOf', { name: course.name })}>
              {isActive && item('invite', IconMail)}
              {isActive && item('extend', IconCalendarPlus)}
              {isActive && item('end', IconFlag, true)}
              {item('delete', IconTrash, true)}
            </RowMenu>
          </Group>
        )}
      </ScreenHead>
      <div>
        <Group gap="xs">
          <Tag color={isActive ? 'teal' : 'gray'}>{t(`states.${course.state}`)}</Tag>
          <Text size="sm">
            {[
              course.tenant,
              t('fromTemplate', { name: course.template }),
              t('accepted', { accepted: course.accepted, people: course.people }),
              t('running', { running: course.running, drvms: course.drvms }),
            ].join(' · ')}
          </Text>
        </Group>
        <Text size="sm" c="dimmed" mt={4}>
          {course.endsAt ? t(isActive ? 'ends' : 'ended', { at: date(course.endsAt) }) : t('endless')}{' '}
          {course.deletesAt && t('deletes', { at: date(course.deletesAt) })}
        </Text>
      </div>
      {error && <Trouble error={error} />}
      {(mayManage || post) && (
        <AssignmentsPanel
          course={course}
          mayTeach={mayTeach && isActive}
          mayGiveFeedback={mayTeach}
          onHandedOut={sent.refresh}
        />
      )}
      {mayTeach && <LtiPanel course={course.id} />}
      {course.dvos === 'linux' && <SoftwarePanel course={course.id} mayTeach={mayTeach && isActive} />}
      {handOuts.length > 0 && (
        <HandOutsPanel course={course.id} handOuts={handOuts} mayManage={mayTeach} onChanged={sent.refresh} />
      )}
      <MembersPanel
        members={courseMembers}
        mayManage={mayManage}
        mayDeleteDrvms={isAdmin}
        onRemove={mayTeach ? (user) => setAsked({ action: 'remove', users: [user] }) : undefined}
        onInvite={(users) => setAsked({ action: 'invite', users })}
        onChanged={refresh}
      />
      <StaffPanel
        course={course.id}
        staff={courseStaff}
        mayManage={mayManage}
        onRemove={(user) => setAsked({ action: 'remove', users: [user] })}
        onChanged={refresh}
      />
      {asked && (
        <CourseDialog
          {...asked}
          course={course}
          folder={courseMembers.find(({ collection }) => collection)?.collection?.path ?? '/home'}
          onClose={() => {
            setAsked(null);
            refresh();
            sent.refresh();
          }}
        />
      )}
    </Stack>
  );
}
