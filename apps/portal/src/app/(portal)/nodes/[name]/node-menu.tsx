import { Button } from '@mantine/core';
import {
  IconBan,
  IconChecklist,
  IconChevronDown,
  IconCircleCheck,
  IconCpu,
  IconLock,
  IconLockOpen,
  IconPlug,
  IconPlugConnected,
  IconRefresh,
  IconTag,
  IconTags,
  IconTrash,
} from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import { AcceptNodeMutation, CheckNodeMutation, ReleaseNodeMutation } from '@/graphql/node';
import { Menu, MenuItem } from '@/parts/menu';
import { notifyOutcome } from '@/parts/notify';
import type { NodeSetting } from './node-settings';

const SETTING_ICONS = {
  cordon: IconLock,
  uncordon: IconLockOpen,
  labels: IconTag,
  taints: IconBan,
  traits: IconTags,
  inventory: IconCpu,
  power: IconPlug,
  testPower: IconPlugConnected,
  lost: IconTrash,
};

/** What is seldom done with a node. */
export function NodeMenu({
  name,
  probation,
  power,
  settings,
  onSetting,
  onRefresh,
  onRemove,
}: {
  name: string;
  /** How its burn-in check went; null while it is not known. */
  probation: string | null;
  power: string | null;
  settings: NodeSetting[];
  onSetting: (setting: NodeSetting) => void;
  onRefresh: () => void;
  onRemove: () => void;
}) {
  const t = useTranslations('nodeActions');
  const tSettings = useTranslations('nodeSettings');
  const [, check] = useMutation(CheckNodeMutation);
  const [, accept] = useMutation(AcceptNodeMutation);
  const [, release] = useMutation(ReleaseNodeMutation);
  const report = (asked: ReturnType<typeof check | typeof accept | typeof release>, notice: string) =>
    notifyOutcome(asked, t('failed'), notice);
  return (
    <Menu
      label={t('more')}
      target={(props) => (
        <Button variant="default" rightSection={<IconChevronDown size={16} aria-hidden />} {...props}>
          {t('more')}
        </Button>
      )}
    >
      {settings.map((setting) => (
        <MenuItem
          key={setting}
          icon={SETTING_ICONS[setting]}
          isDanger={setting === 'lost'}
          onClick={() => onSetting(setting)}
        >
          {tSettings(`${setting}.does`)}
        </MenuItem>
      ))}
      <MenuItem icon={IconChecklist} onClick={() => report(check({ node: name }), t('checking', { name }))}>
        {t('check')}
      </MenuItem>
      <MenuItem icon={IconRefresh} onClick={onRefresh}>
        {t('refresh.do')}
      </MenuItem>
      {probation === 'failed' && (
        <MenuItem
          icon={IconCircleCheck}
          onClick={() => report(accept({ node: name }), t('accepted', { name }))}
        >
          {t('accept')}
        </MenuItem>
      )}
      {power === 'quarantined' && (
        <MenuItem
          icon={IconCircleCheck}
          onClick={() => report(release({ node: name }), t('released', { name }))}
        >
          {t('release')}
        </MenuItem>
      )}
      <MenuItem isDanger icon={IconTrash} onClick={onRemove}>
        {t('remove.do')}
      </MenuItem>
    </Menu>
  );
}
