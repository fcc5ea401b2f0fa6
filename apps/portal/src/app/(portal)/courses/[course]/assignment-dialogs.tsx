import { Button, Checkbox, Group, NativeSelect, Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import { Dialog } from '@/parts/dialog';
import { Form } from '@/parts/form';
import { FormDialog } from '@/parts/form-dialog';
import { type FormValues, valuesOf } from '@/parts/form-values';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { NameInput } from '@/parts/name-input';
import { Refusal } from '@/parts/refusal';
import { saveCsv } from '@/parts/save-csv';
import { Detail, SmallButton } from '@/parts/small';
import { Table } from '@/parts/table';
import { Tag } from '@/parts/tag';
import { toCsv } from '@/parts/to-csv';
import { usePolledQuery } from '@/parts/use-polled-query';
import {
  CreateAssignmentMutation,
  ExtendAssignmentMutation,
  SubmissionsQuery,
} from '../../../../graphql/teaching';
import { FeedbackDialog } from './feedback-dialog';
import { FolderField } from './file-dialogs';
import { Collection } from './members-panel';

const REFRESH_MS = 5_000;
/** No user can have this name. */
const EVERYBODY = '*';

function DeadlineField({ label }: { label: string }) {
  return <TextInput name="due" type="datetime-local" max="9999-12-30T00:00" label={label} required />;
}

const deadlineOf = ({ text }: FormValues): string => new Date(text('due')).toISOString();

export function NewAssignmentDialog({
  course,
  onClose,
  onHandOut,
}: {
  course: string;
  onClose: () => void;
  onHandOut: (path: string) => void;
}) {
  const t = useTranslations('courses.assignments');
  const [name, setName] = useState('');
  const [typedPath, setPath] = useState<string>();
  const [hasFiles, setHasFiles] = useInputState(true);
  const [, create] = useMutation(CreateAssignmentMutation);
  const path = typedPath ?? `/home/${name}`;
  return (
    <FormDialog
      title={t('new')}
      what={t('what')}
      does={t('create')}
      isNarrow
      act={(values) => create({ course, input: { name, path, dueAt: deadlineOf(values) } })}
      onClose={onClose}
      onDone={() => hasFiles && onHandOut(path)}
    >
      <NameInput value={name} onChange={setName} />
      <FolderField value={path} onChange={setPath} />
      <DeadlineField label={t('due')} />
      <Checkbox label={t('withFiles')} checked={hasFiles} onChange={setHasFiles} />
    </FormDialog>
  );
}

export function SubmissionsDialog({
  mayTeach,
  mayGiveFeedback,
  onClose,
  ...variables
}: {
  course: string;
  assignment: string;
  mayTeach: boolean;
  mayGiveFeedback: boolean;
  onClose: () => void;
}) {
  const t = useTranslations('courses.assignments');
  const format = useFormatter();
  const { data, error, refresh } = usePolledQuery({ query: SubmissionsQuery, variables }, REFRESH_MS);
  const [user, setUser] = useInputState('');
  const [extended, extend] = useMutation(ExtendAssignmentMutation);
  const tFeedback = useTranslations('courses.feedback');
  const [marked, setMarked] = useState<Gql.SubmissionsQuery['submissions'][number]>();
  const submissions = data?.submissions ?? [];
  /** The new deadline of a marked copy, until the teacher has confirmed it. */
  const [reopening, setReopening] = useState<string>();
  const isMarked = ({ copy, feedback }: (typeof submissions)[number]): boolean => !!copy && !!feedback;
  const move = (dueAt: string) =>
    extend({ ...variables, input: { dueAt, user: user === EVERYBODY ? null : user } }).finally(refresh);
  const submit = (values: FormValues) =>
    submissions.some((each) => each.users.includes(user) && isMarked(each))
      ? setReopening(deadlineOf(values))
      : move(deadlineOf(values));
  const exportList = (): void =>
    saveCsv(
      toCsv(
        submissions.flatMap(({ users, names, dueAt, copy, feedback }) =>
          users.map((name, at) => ({
            user: name,
            due: dueAt,
            collected: copy?.at,
            outcome: copy?.outcome ?? 'pending',
            files: copy?.files.toString(),
            changed: copy?.changed?.toString(),
            returned: feedback?.at,
            comment: feedback?.comment,
            name: names[at],
            score: feedback?.mark?.score.toString(),
            outOf: feedback?.mark?.outOf.toString(),
          })),
        ),
      ),
      `${variables.assignment}.csv`,
    );
  if (reopening)
    return (
      <ConfirmDialog
        title={t('replaceTitle', { name: user })}
        what={t('replaceWhat')}
        does={t('extend')}
        act={() => move(reopening)}
        onClose={() => setReopening(undefined)}
      />
    );
  if (marked)
    return (
      <FeedbackDialog
        usualOutOf={submissions.find(({ feedback }) => feedback?.mark)?.feedback?.mark?.outOf}
        {...variables}
        submission={marked}
        onClose={() => {
          setMarked(undefined);
          refresh();
        }}
      />
    );
  return (
    <Dialog title={variables.assignment} size="xl" onClose={onClose}>
      <Form onSubmit={(form) => submit(valuesOf(form))}>
        {mayTeach && (
          <Group align="flex-end">
            <NativeSelect
              label={t('for')}
              data={[
                { value: '', label: t('choose') },
                { value: EVERYBODY, label: t('everybody') },
                ...submissions.flatMap(({ users }) => users),
              ]}
              value={user}
              onChange={setUser}
              required
            />
            <DeadlineField label={t('newDue')} />
            <Button type="submit" variant="default" loading={extended.fetching} disabled={user === ''}>
              {t('extend')}
            </Button>
          </Group>
        )}
        {user === EVERYBODY && submissions.some(isMarked) && <Text size="sm">{t('keepsMarked')}</Text>}
        <Refusal error={extended.error ?? error} />
        <Table heads={[t('who'), t('due'), t('copy'), tFeedback('column')]}>
          {submissions.map(({ folder, users, names, dueAt, isPending, copy, feedback }, at) => (
            <tr key={folder}>
              <th scope="row" style={{ overflowWrap: 'anywhere' }}>
                {names.join(', ') || folder}
                {names.join() !== users.join() && <Detail>{users.join(', ')}</Detail>}
              </th>
              <td>{format.dateTime(new Date(dueAt), { dateStyle: 'short', timeStyle: 'short' })}</td>
              <td>
                {isPending && <Tag color="blue">{t('pending')}</Tag>} {copy && <Collection {...copy} />}
              </td>
              <td>
                {feedback?.mark && <Tag color="teal">{tFeedback('mark', feedback.mark)}</Tag>}
                <Text size="sm" lineClamp={2} maw={220} style={{ overflowWrap: 'anywhere' }}>
                  {feedback && (feedback.comment || [...feedback.files, ...feedback.attachments].join(', '))}
                </Text>
                {mayGiveFeedback && users.length > 0 && (
                  <SmallButton
                    aria-label={`${tFeedback(feedback ? 'change' : 'does')}: ${users.join(', ')}`}
                    onClick={() => setMarked(submissions[at])}
                  >
                    {tFeedback(feedback ? 'change' : 'does')}
                  </SmallButton>
                )}
              </td>
            </tr>
          ))}
        </Table>
        <Button variant="default" ml="auto" disabled={submissions.length === 0} onClick={exportList}>
          {tFeedback('export')}
        </Button>
      </Form>
    </Dialog>
  );
}
