import { Button } from '@mantine/core';
import { IconChecklist, IconChevronDown, IconCircleCheck, IconRefresh, IconTrash } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import { AcceptNodeMutation, CheckNodeMutation, ReleaseNodeMutation } from '@/graphql/node';
import { Menu, MenuItem } from '@/parts/menu';
import { notifyDone, notifyFailure } from '@/parts/notify';

/** What is seldom done with a node. */
export function NodeMenu({
  name,
  probation,
  power,
  onRefresh,
  onRemove,
}: {
  name: string;
  /** How its burn-in check went; null while it is not known. */
  probation: string | null;
  power: string | null;
  onRefresh: () => void;
  onRemove: () => void;
}) {
  const t = useTranslations('nodeActions');
  const [, check] = useMutation(CheckNodeMutation);
  const [, accept] = useMutation(AcceptNodeMutation);
  const [, release] = useMutation(ReleaseNodeMutation);
  const report = async (asked: ReturnType<typeof check | typeof accept | typeof release>, notice: string) => {
    const { error } = await asked;
    if (error) notifyFailure(t('failed'), error);
    else notifyDone(notice);
  };
  return (
    <Menu
      label={t('more')}
      target={(props) => (
        <Button variant="default" rightSection={<IconChevronDown size={16} aria-hidden />} {...props}>
          {t('more')}
        </Button>
      )}
    >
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
