'use client';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import { ChangeUserMutation, RemoveUserMutation } from '@/graphql/departments';
import { ResetTotpMutation } from '@/graphql/totp';
import { ConfirmDialog } from '@/parts/confirm-dialog';
import { Dialog } from '@/parts/dialog';
import type { DialogEnds } from '@/parts/form-dialog';
import { ScrollBox } from '@/parts/scroll-box';
import { SessionList } from '@/parts/session-list';
import { LinkForm } from './link-form';
import { PasswordDialog } from './password-dialog';
import type { Person, PersonAction } from './person-menu';
import { ProfileDialog } from './profile-dialog';
import { RoleDialog } from './role-dialog';

/** The dialog of what was chosen in a user's menu. */
export default function PersonDialog({
  action,
  person,
  departments,
  ...ends
}: DialogEnds & {
  action: PersonAction;
  person: Person;
  departments: readonly string[];
}) {
  const t = useTranslations('departments');
  const [, change] = useMutation(ChangeUserMutation);
  const [, resetTotp] = useMutation(ResetTotpMutation);
  const [, remove] = useMutation(RemoveUserMutation);
  const { name } = person;
  const { onClose } = ends;
  const words = { title: t(`${action}Of`, { name }), does: t(action) };
  switch (action) {
    case 'editProfile':
      return <ProfileDialog person={person} {...ends} />;
    case 'changeRole':
      return (
        <RoleDialog
          person={{ ...person, tenant: person.tenant ?? null }}
          departments={departments}
          {...ends}
        />
      );
    case 'newPassword':
      return <PasswordDialog name={name} onClose={onClose} />;
    case 'link':
      return (
        <Dialog title={words.title} onClose={onClose}>
          <LinkForm name={name} email={person.email} firstPurpose="reset" onClose={onClose} />
        </Dialog>
      );
    case 'sessions':
      return (
        <Dialog title={words.title} onClose={onClose} size="xl">
          <ScrollBox label={words.title}>
            <SessionList user={name} />
          </ScrollBox>
        </Dialog>
      );
    case 'resetTotp':
      return (
        <ConfirmDialog {...words} what={t('resetTotpWhat')} act={() => resetTotp({ user: name })} {...ends} />
      );
    case 'disable':
    case 'enable':
      return (
        <ConfirmDialog
          {...words}
          what={t(`${action}What`)}
          act={() => change({ name, input: { disabled: action === 'disable' } })}
          {...ends}
        />
      );
    case 'restrict':
    case 'unrestrict':
      return (
        <ConfirmDialog
          {...words}
          what={t(`${action}What`)}
          act={() => change({ name, input: { restricted: action === 'restrict' } })}
          {...ends}
        />
      );
    case 'remove':
      return <ConfirmDialog {...words} what={t('removeUserWhat')} act={() => remove({ name })} {...ends} />;
  }
}
