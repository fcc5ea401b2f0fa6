import { Button, Group, NativeSelect, Text, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { CourseDetailQuery } from '@/gen/graphql';
import { FormDialog } from '@/parts/form-dialog';
import { Section } from '@/parts/section';
import { Note } from '@/parts/small';
import { Tag } from '@/parts/tag';
import { useViewer } from '@/session/session';
import { SetCourseStaffMutation } from '../../../../graphql/teaching';
import { RemoveButton } from './members-panel';

export default function StaffPanel({
  course,
  staff,
  mayManage,
  onRemove,
  onChanged,
}: {
  course: string;
  staff: CourseDetailQuery['courseStaff'];
  mayManage: boolean;
  onRemove: (user: string) => void;
  onChanged: () => void;
}) {
  const t = useTranslations('courses.staff');
  const viewer = useViewer();
  const [draft, setDraft] = useState<{ user: string; role: string } | null>(null);
  const [, appoint] = useMutation(SetCourseStaffMutation);
  const close = () => {
    setDraft(null);
    onChanged();
  };
  return (
    <Section
      title={t('title')}
      aside={
        mayManage && (
          <Button size="xs" variant="default" onClick={() => setDraft({ user: '', role: 'assistant' })}>
            {t('add')}
          </Button>
        )
      }
    >
      <Note>{t('what')}</Note>
      {staff.map(({ user, displayName, role }) => (
        <Group key={user} gap="xs" mt="xs">
          <Text size="sm">{displayName ? `${displayName} (${user})` : user}</Text>
          <Tag color="blue">{t(role)}</Tag>
          {mayManage && !(viewer.role === 'member' && viewer.name === user) && (
            <RemoveButton user={user} onRemove={onRemove} />
          )}
        </Group>
      ))}
      {draft && (
        <FormDialog
          title={t('add')}
          does={t('add')}
          isNarrow
          act={() => appoint({ course, user: draft.user.trim(), role: draft.role })}
          onClose={close}
        >
          <TextInput
            name="user"
            label={t('user')}
            description={t('userHint')}
            value={draft.user}
            onChange={(event) => setDraft({ ...draft, user: event.currentTarget.value })}
            required
            data-autofocus
          />
          <NativeSelect
            label={t('role')}
            data={['assistant', 'teacher'].map((value) => ({ value, label: t(value) }))}
            value={draft.role}
            onChange={(event) => setDraft({ ...draft, role: event.currentTarget.value })}
          />
        </FormDialog>
      )}
    </Section>
  );
}
