import { Button, Checkbox, Group, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import { RefreshNodesMutation } from '@/graphql/node';
import { Dialog } from '@/parts/dialog';
import { OperationProgress } from '@/parts/operation-progress';
import { Refusal } from '@/parts/refusal';

const CHOICES = ['all', 'image', 'allowUntested'] as const;

/** Updates the programs that a node has fetched, and the default guest image. */
export default function RefreshDialog({ name, onClose }: { name: string; onClose: () => void }): ReactNode {
  const t = useTranslations('nodeActions.refresh');
  const [chosen, setChosen] = useState({ all: false, image: true, allowUntested: false });
  const [{ data, error, fetching }, refresh] = useMutation(RefreshNodesMutation);
  const { all, ...options } = chosen;
  return (
    <Dialog title={t('do')} onClose={onClose}>
      {data ? (
        <OperationProgress id={data.refreshNodes.id} />
      ) : (
        <Stack>
          <Text size="sm">{t('what', { name })}</Text>
          {CHOICES.map((choice) => (
            <Checkbox
              key={choice}
              label={t(choice)}
              checked={chosen[choice]}
              onChange={(event) => setChosen({ ...chosen, [choice]: event.currentTarget.checked })}
            />
          ))}
          <Refusal error={error} />
          <Group justify="flex-end">
            <Button
              loading={fetching}
              onClick={() => refresh({ input: { ...options, nodes: all ? null : [name] } })}
            >
              {t('do')}
            </Button>
          </Group>
        </Stack>
      )}
    </Dialog>
  );
}
