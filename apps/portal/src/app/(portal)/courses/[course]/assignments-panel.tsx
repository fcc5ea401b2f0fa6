import { Button, Group } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { CourseFieldsFragment as Course } from '@/gen/graphql';
import { DangerButton, TextButton } from '@/parts/buttons';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { Section } from '@/parts/section';
import { Note } from '@/parts/small';
import { Table } from '@/parts/table';
import { usePolledQuery } from '@/parts/use-polled-query';
import { AssignmentsQuery, DeleteAssignmentMutation } from '../../../../graphql/teaching';
import { NewAssignmentDialog, SubmissionsDialog } from './assignment-dialogs';
import { HandOutDialog, urlOf } from './file-dialogs';

const REFRESH_MS = 5_000;

type Asked =
  { about: 'new' } | { about: 'show' | 'delete'; name: string } | { about: 'handOut'; path: string };

export default function AssignmentsPanel({
  course,
  mayTeach,
  mayGiveFeedback,
  onHandedOut,
}: {
  course: Course;
  mayTeach: boolean;
  /** Also after the course has ended. */
  mayGiveFeedback: boolean;
  onHandedOut: () => void;
}) {
  const t = useTranslations('courses.assignments');
  const format = useFormatter();
  const { data, refresh } = usePolledQuery(
    { query: AssignmentsQuery, variables: { course: course.id } },
    REFRESH_MS,
  );
  const [asked, setAsked] = useState<Asked | null>(null);
  const [, remove] = useMutation(DeleteAssignmentMutation);
  const close = () => {
    if (asked?.about === 'handOut') onHandedOut();
    setAsked(null);
    refresh();
  };
  return (
    <Section
      title={t('title')}
      aside={
        mayTeach && (
          <Button size="xs" variant="default" onClick={() => setAsked({ about: 'new' })}>
            {t('new')}
          </Button>
        )
      }
    >
      {!data?.assignments.length ? (
        <Note>{t('what')}</Note>
      ) : (
        <Table heads={[t('name'), t('due'), t('copies'), t('actions')]}>
          {data.assignments.map(({ id, name, dueAt, copies, changed }) => (
            <tr key={id}>
              <th scope="row">
                <TextButton inherit onClick={() => setAsked({ about: 'show', name })}>
                  {name}
                </TextButton>
              </th>
              <td>
                {format.dateTime(new Date(dueAt), { dateStyle: 'long', timeStyle: 'short' })}
                {course.deletesAt && Date.parse(dueAt) >= Date.parse(course.deletesAt) && (
                  <Note>{t('afterDeletion')}</Note>
                )}
              </td>
              <td>{copies === 0 ? t('pending') : t('counts', { copies, changed })}</td>
              <td>
                <Group gap="xs">
                  {copies > 0 && (
                    <Button
                      size="compact-xs"
                      variant="light"
                      component="a"
                      href={urlOf(course, `assignments/${id}/archive`, {})}
                      download
                    >
                      {t('download')}
                    </Button>
                  )}
                  {mayTeach && (
                    <DangerButton
                      label={t('deleteThis', { name })}
                      onClick={() => setAsked({ about: 'delete', name })}
                    >
                      {t('delete')}
                    </DangerButton>
                  )}
                </Group>
              </td>
            </tr>
          ))}
        </Table>
      )}
      {asked?.about === 'new' && (
        <NewAssignmentDialog
          course={course.id}
          onClose={close}
          onHandOut={(path) => setAsked({ about: 'handOut', path })}
        />
      )}
      {asked?.about === 'handOut' && <HandOutDialog course={course} into={asked.path} onClose={close} />}
      {asked?.about === 'show' && (
        <SubmissionsDialog
          course={course.id}
          assignment={asked.name}
          mayTeach={mayTeach}
          mayGiveFeedback={mayGiveFeedback}
          onClose={close}
        />
      )}
      {asked?.about === 'delete' && (
        <ConfirmDialog
          title={t('deleteThis', asked)}
          what={t('deleteWhat')}
          does={t('delete')}
          act={() => remove({ course: course.id, assignment: asked.name })}
          onClose={close}
        />
      )}
    </Section>
  );
}
