import { Button, Checkbox, Group, Radio, Stack, Text } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useLocale, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { CourseFieldsFragment as Course, InvitationFieldsFragment } from '@/gen/graphql';
import { InviteCourseMutation, SyncCourseMutation } from '@/graphql/courses';
import { Dialog } from '@/parts/dialog';
import { DialogButtons, Form, FormEnd } from '@/parts/form';
import { PATIENT, usePreview } from '@/parts/import/use-preview';
import { Refusal } from '@/parts/refusal';
import { Invitations, InviteField } from '../invitations';
import RosterPreview from '../roster-preview';
import { RosterFile, RosterSource } from '../roster-source';

interface Props {
  course: Course;
  onClose: () => void;
}

function Issued({ course, invitations, onClose }: Props & { invitations: InvitationFieldsFragment }) {
  const t = useTranslations('importing');
  return (
    <Stack>
      <Invitations course={course.name} invitations={invitations} />
      <Group justify="flex-end">
        <Button variant="default" onClick={onClose}>
          {t('done')}
        </Button>
      </Group>
    </Stack>
  );
}

export function SyncDialog({ course, onClose }: Props) {
  const t = useTranslations('courses');
  const language = useLocale();
  const [file, setFile] = useState<RosterFile | null>(null);
  const [invite, setInvite] = useState('links');
  const [absent, setAbsent] = useState<string | null>(null);
  const [synced, sync] = useMutation(SyncCourseMutation);
  const input = file && { file: file.base64, columns: file.columns, invite, language };
  const preview = usePreview(
    SyncCourseMutation,
    input && { course: course.id, input: { ...input, dryRun: true } },
  );
  const result = synced.data?.syncCourse;
  const roster = result ?? preview.data?.syncCourse;
  const absentCount = roster?.absent.length ?? 0;
  return (
    <Dialog
      title={t('sync.title', { name: course.name })}
      size={1000}
      onClose={onClose}
      closeOnClickOutside={false}
    >
      <Form
        onSubmit={() => input && sync({ course: course.id, input: { ...input, absent } }, PATIENT)}
        gap="sm"
      >
        {!result && (
          <RosterSource
            file={file}
            headers={roster?.headers}
            error={preview.error}
            hint={t('sync.what')}
            onFile={(chosen) => {
              setFile(chosen);
              setAbsent(null);
            }}
          />
        )}
        {roster && <RosterPreview roster={roster} maxHeight="32vh" isStale={preview.isStale} />}
        {result ? (
          <Issued course={course} invitations={result.invitations} onClose={onClose} />
        ) : (
          <>
            {absentCount > 0 && (
              <Radio.Group
                label={t('sync.absent', { count: absentCount })}
                value={absent}
                onChange={setAbsent}
                required
              >
                <Radio value="remove" label={t('sync.remove')} mt="xs" />
                <Radio value="keep" label={t('sync.keep')} mt="xs" />
              </Radio.Group>
            )}
            <Refusal error={preview.error ?? synced.error} />
            <Group justify="space-between" align="flex-end">
              <InviteField value={invite} onChange={setInvite} />
              <DialogButtons
                onClose={onClose}
                type="submit"
                loading={synced.fetching || preview.isStale}
                disabled={
                  !roster?.rows.some(({ outcome }) => outcome !== 'refused') ||
                  (absentCount > 0 && absent === null)
                }
              >
                {t('sync.does')}
              </DialogButtons>
            </Group>
          </>
        )}
      </Form>
    </Dialog>
  );
}

export function InviteDialog({ course, users, onClose }: Props & { users?: string[] }) {
  const t = useTranslations('courses.invite');
  const language = useLocale();
  const [way, setWay] = useState('links');
  const [all, setAll] = useInputState(false);
  const [{ data, error, fetching }, invite] = useMutation(InviteCourseMutation);
  return (
    <Dialog title={t('does')} onClose={onClose} closeOnClickOutside={false}>
      {data ? (
        <Issued course={course} invitations={data.inviteCourse} onClose={onClose} />
      ) : (
        <Form
          onSubmit={() =>
            invite({ course: course.id, input: { mail: way === 'mail', language, all, users } })
          }
        >
          <Text size="sm">{users ? t('selected', { count: users.length }) : t('what')}</Text>
          {!users && <Checkbox label={t('all')} checked={all} onChange={setAll} />}
          <InviteField value={way} onChange={setWay} options={['links', 'mail']} />
          <FormEnd error={error} does={t('does')} isSending={fetching} onClose={onClose} />
        </Form>
      )}
    </Dialog>
  );
}
