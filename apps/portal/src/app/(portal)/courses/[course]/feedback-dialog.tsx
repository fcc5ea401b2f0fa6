'use client';
import { Group, Textarea, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import type { CombinedError } from 'urql';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import { BASE_PATH } from '@/graphql/addresses';
import { GiveFeedbackMutation } from '@/graphql/teaching';
import { FileField } from '@/parts/file-field';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { Note } from '@/parts/small';
import { pickedFiles } from '../../drvms/[name]/files/chosen-files';
import { ask } from '../../drvms/[name]/files/file-requests';
import { batchOf } from '../../drvms/[name]/files/upload-parts';

/** Returns a comment, a mark and files to a student, or to a team through its first member. */
export function FeedbackDialog({
  course,
  assignment,
  submission: { users, feedback },
  usualOutOf = 10,
  onClose,
}: {
  course: string;
  assignment: string;
  submission: Gql.SubmissionsQuery['submissions'][number];
  /** The highest score in the assignment's other marks. */
  usualOutOf?: number;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('courses.feedback');
  const [, give] = useMutation(GiveFeedbackMutation);
  const user = `user:${users[0]}`;
  const earlier = feedback ? [...feedback.files, ...feedback.attachments] : [];
  const act = async ({ raw, number, files }: FormValues): Promise<{ error?: CombinedError }> => {
    const address = `${BASE_PATH}/api/v1/courses/${course}/assignments/${assignment}/feedback/${encodeURIComponent(user)}/files`;
    const error =
      files('files').length > 0 && (await ask('POST', address, batchOf(pickedFiles(files('files'))).body));
    if (error) return { error };
    const comment = raw('comment');
    // An untouched comment must not replace one that another marker has written meanwhile.
    const isEdited = comment !== (feedback?.comment ?? '') || (!feedback && files('files').length === 0);
    const [score, outOf] = [number('mark.score'), number('mark.outOf')!];
    const mark = score === null ? undefined : { score, outOf };
    const isMarked = mark?.score !== feedback?.mark?.score || mark?.outOf !== feedback?.mark?.outOf;
    const input = { ...(isEdited && { comment }), ...(isMarked && (mark ? { mark } : { removeMark: true })) };
    return isEdited || isMarked ? give({ course, assignment, user, input }) : {};
  };
  return (
    <FormDialog title={t('title', { name: users.join(', ') })} does={t('does')} act={act} onClose={onClose}>
      <Textarea
        name="comment"
        label={t('comment')}
        rows={6}
        defaultValue={feedback?.comment}
        data-autofocus
      />
      <Group grow align="start">
        <TextInput
          name="mark.score"
          label={t('score')}
          type="number"
          step="any"
          defaultValue={feedback?.mark?.score}
        />
        <TextInput
          name="mark.outOf"
          label={t('outOf')}
          type="number"
          step="any"
          defaultValue={feedback?.mark?.outOf ?? usualOutOf}
          required
        />
      </Group>
      <FileField
        name="files"
        label={t('files')}
        description={t('filesHint', { folder: `/home/feedback/${assignment}` })}
        multiple
      />
      {earlier.length > 0 && <Note>{t('earlier', { files: earlier.join(', ') })}</Note>}
    </FormDialog>
  );
}
