import { Alert, NativeSelect, Stack, Text } from '@mantine/core';
import { IconDownload } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useEffect } from 'react';
import type { InvitationFieldsFragment } from '@/gen/graphql';
import { ActionButton } from '@/parts/buttons';
import { saveCsv } from '@/parts/save-csv';
import { useMoment } from '@/parts/use-moment';

export function InviteField({
  value,
  onChange,
  options = ['links', 'mail', 'none'],
}: {
  value: string;
  onChange: (value: string) => void;
  options?: readonly string[];
}) {
  const t = useTranslations('courses.invitations');
  return (
    <NativeSelect
      label={t('title')}
      data={options.map((option) => ({ value: option, label: t(`ways.${option}`) }))}
      value={value}
      onChange={(event) => onChange(event.currentTarget.value)}
    />
  );
}

/** The invitations that were just issued: how many were mailed, and the file with the other links, which is saved at once. */
export function Invitations({
  course,
  invitations: { items, csv, withheld },
}: {
  course: string;
  invitations: InvitationFieldsFragment;
}) {
  const t = useTranslations('courses.invitations');
  const moment = useMoment();
  const fileName = `${course}-${t('file')}.csv`;
  // The links cannot be shown again, and any navigation would lose them.
  useEffect(() => {
    if (csv) saveCsv(csv, fileName);
  }, [csv, fileName]);
  const [first] = items;
  const notInvited = withheld.length > 0 && (
    <Text size="sm">{t('withheld', { names: withheld.join(', ') })}</Text>
  );
  if (first === undefined) return notInvited || <Text size="sm">{t('none')}</Text>;
  const mailed = items.filter(({ mailedTo }) => mailedTo).length;
  return (
    <Alert color={csv ? 'yellow' : 'teal'} title={t('title')} role="status">
      <Stack gap="xs" align="flex-start">
        <Text size="sm">
          {mailed > 0 && t('mailed', { count: mailed })} {csv && t('links', { count: items.length - mailed })}{' '}
          {t('validity', { until: moment(first.expiresAt) })}
        </Text>
        {notInvited}
        {csv && (
          <ActionButton icon={IconDownload} iconSize={18} onClick={() => saveCsv(csv, fileName)}>
            {t('download')}
          </ActionButton>
        )}
      </Stack>
    </Alert>
  );
}
