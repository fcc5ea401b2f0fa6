import {
  IconDeviceMobileOff,
  IconDevices,
  IconKey,
  IconLink,
  IconLock,
  IconLockOpen,
  IconPencil,
  IconShield,
  IconTrash,
  IconUserCheck,
  IconUserOff,
} from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import type { PeopleQuery } from '@/gen/graphql';
import { MenuItem } from '@/parts/menu';
import { RowMenu } from '@/parts/row-menu';

export type Person = PeopleQuery['users']['nodes'][number];

/** Each is also the key of its label; with `Of` appended, of its dialog's title. */
const ICONS = {
  editProfile: IconPencil,
  changeRole: IconShield,
  restrict: IconLock,
  unrestrict: IconLockOpen,
  link: IconLink,
  newPassword: IconKey,
  resetTotp: IconDeviceMobileOff,
  sessions: IconDevices,
  enable: IconUserCheck,
  disable: IconUserOff,
  remove: IconTrash,
};
export type PersonAction = keyof typeof ICONS;

export function PersonMenu({ person, onAsked }: { person: Person; onAsked: (action: PersonAction) => void }) {
  const t = useTranslations('departments');
  const isDisabled = person.state === 'disabled';
  const applies: Partial<Record<PersonAction, boolean>> = {
    resetTotp: person.hasTotp,
    restrict: person.role === 'member' && !person.restricted,
    unrestrict: person.restricted || person.needsRestriction,
    enable: isDisabled,
    disable: !isDisabled,
  };
  const actions = (Object.keys(ICONS) as PersonAction[]).filter((action) => applies[action] ?? true);
  return (
    <RowMenu label={t('actionsOf', { name: person.name })}>
      {actions.map((action) => (
        <MenuItem
          key={action}
          icon={ICONS[action]}
          isDanger={action === 'remove'}
          onClick={() => onAsked(action)}
        >
          {t(action)}
        </MenuItem>
      ))}
    </RowMenu>
  );
}
