'use client';
import { Group, NativeSelect, Text, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import { BASE_PATH } from '@/graphql/addresses';
import { LtiPlatformsQuery, RegisterLtiPlatformMutation, RemoveLtiPlatformMutation } from '@/graphql/lti';
import { EditButton } from '@/parts/buttons';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { Section } from '@/parts/section';
import { Note, SmallButton } from '@/parts/small';
import { Trouble } from '@/parts/trouble';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';

type Platform = Gql.LtiPlatformsQuery['ltiPlatforms'][number];

const KINDS = [
  { value: 'moodle', label: 'Moodle' },
  { value: 'canvas', label: 'Canvas' },
];

export default function LtiPlatformsPanel(): ReactNode {
  const t = useTranslations('lti.platforms');
  const mayChange = useViewer().role === 'supra-admin';
  const { data, error, refresh } = usePolledQuery({ query: LtiPlatformsQuery });
  const [, remove] = useMutation(RemoveLtiPlatformMutation);
  const [edited, setEdited] = useState<Partial<Platform>>();
  const [removed, setRemoved] = useState<string>();
  return (
    <Section
      title={t('title')}
      aside={mayChange && <SmallButton onClick={() => setEdited({})}>{t('add')}</SmallButton>}
    >
      <Note>{t('what')}</Note>
      {error && <Trouble error={error} />}
      {data?.ltiPlatforms.map((platform) => (
        <Group key={platform.name} gap="xs" mt="xs">
          <Text size="sm">{t('row', platform)}</Text>
          {mayChange && (
            <>
              <EditButton name={platform.name} onClick={() => setEdited(platform)} />
              <SmallButton aria-label={t('removeTitle', platform)} onClick={() => setRemoved(platform.name)}>
                {t('remove')}
              </SmallButton>
            </>
          )}
        </Group>
      ))}
      {edited && <PlatformDialog platform={edited} onClose={() => setEdited(undefined)} onDone={refresh} />}
      {removed && (
        <ConfirmDialog
          title={t('removeTitle', { name: removed })}
          what={t('removeWhat')}
          does={t('remove')}
          act={() => remove({ name: removed })}
          onClose={() => setRemoved(undefined)}
          onDone={refresh}
        />
      )}
    </Section>
  );
}

function PlatformDialog({
  platform,
  ...ends
}: {
  platform: Partial<Platform>;
  onClose: () => void;
  onDone: () => void;
}): ReactNode {
  const t = useTranslations('lti.platforms');
  const [, register] = useMutation(RegisterLtiPlatformMutation);
  const field = (name: 'name' | 'url' | 'clientId' | 'issuer'): ReactNode => (
    <TextInput
      name={name}
      label={t(name)}
      description={t(`${name}Hint`)}
      defaultValue={name === 'issuer' && platform.issuer === platform.url ? undefined : platform[name]}
      readOnly={name === 'name' && !!platform.name}
      required={name !== 'issuer'}
    />
  );
  return (
    <FormDialog
      title={platform.name ?? t('add')}
      what={t('steps')}
      act={({ text }) =>
        register({
          name: text('name'),
          input: {
            kind: text('kind'),
            url: text('url'),
            clientId: text('clientId'),
            issuer: text('issuer') || null,
          },
        })
      }
      {...ends}
    >
      {['launch', 'login', 'keys'].map((path) => (
        <TextInput
          key={path}
          label={t(`urls.${path}`)}
          value={`${location.origin}${BASE_PATH}/api/v1/lti/${path}`}
          variant="filled"
          readOnly
        />
      ))}
      <NativeSelect name="kind" label={t('kind')} data={KINDS} defaultValue={platform.kind} />
      {field('name')}
      {field('url')}
      {field('clientId')}
      {field('issuer')}
    </FormDialog>
  );
}
