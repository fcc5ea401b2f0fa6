'use client';
import { useRouter } from 'next/navigation';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import type { CourseFieldsFragment as Course } from '@/gen/graphql';
import { DeleteCourseMutation } from '@/graphql/courses';
import { ConfirmDialog } from '@/parts/confirm-dialog';
import { RemoveFromCourseMutation } from '../../../../graphql/teaching';
import { CollectDialog, HandOutDialog } from './file-dialogs';
import { InviteDialog, SyncDialog } from './people-dialogs';
import { EndDialog, ExtendDialog } from './term-dialogs';

export type CourseAction = 'handOut' | 'collect' | 'sync' | 'invite' | 'extend' | 'end' | 'delete' | 'remove';

export default function CourseDialog({
  action,
  users,
  folder,
  ...props
}: {
  action: CourseAction;
  course: Course;
  /** Whom to remove or invite. By default all are invited who need it. */
  users?: string[];
  /** Proposed for a collection. */
  folder: string;
  onClose: () => void;
}) {
  const t = useTranslations('courses.delete');
  const tRemove = useTranslations('courses.remove');
  const [, removePerson] = useMutation(RemoveFromCourseMutation);
  const router = useRouter();
  const [, remove] = useMutation(DeleteCourseMutation);
  const { id, name } = props.course;
  switch (action) {
    case 'handOut':
      return <HandOutDialog {...props} />;
    case 'collect':
      return <CollectDialog folder={folder} {...props} />;
    case 'sync':
      return <SyncDialog {...props} />;
    case 'invite':
      return <InviteDialog users={users} {...props} />;
    case 'extend':
      return <ExtendDialog {...props} />;
    case 'end':
      return <EndDialog {...props} />;
    case 'remove':
      return (
        <ConfirmDialog
          title={tRemove('title', { name: users![0]! })}
          what={tRemove('what')}
          does={tRemove('does')}
          act={() => removePerson({ course: id, user: users![0]! })}
          onClose={props.onClose}
        />
      );
    case 'delete':
      return (
        <ConfirmDialog
          title={t('title', { name })}
          what={t('what')}
          does={t('does')}
          act={() => remove({ course: id })}
          onClose={props.onClose}
          onDone={() => router.replace('/courses')}
        />
      );
  }
}
