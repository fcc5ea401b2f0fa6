'use client';
import { Checkbox, Group, NativeSelect, SimpleGrid, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { TemplatesQuery } from '@/gen/graphql';
import { QuotasQuery } from '@/graphql/departments';
import { ImagesQuery } from '@/graphql/images';
import { ChangeTemplateMutation, CreateTemplateMutation } from '@/graphql/templates';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import GuestFields, { type GuestValues } from '@/parts/guest-fields';
import { NameInput } from '@/parts/name-input';
import { type Quantity, QuantityInput } from '@/parts/quantity-input';
import { Detail } from '@/parts/small';
import { useDefaultDvos, useDvosKinds } from '@/parts/use-dvos-kinds';
import { editsOf } from '@/parts/use-edits';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';
import {
  APPLICATION_TITLES,
  DEFAULT_APPLICATIONS,
  useApplicationTitle,
} from '../../../parts/application-button';
import { EnvironmentField } from '../software/environment-field';
import { changeOf, type Draft, draftOf, otherSettings, type TemplateBody } from './template-draft';

export type Template = TemplatesQuery['templates'][number];

const PROPOSED: TemplateBody = { cpu: 0.5, memoryMiB: 512, diskGiB: 1 };
const IDLE_ACTIONS = ['stop', 'suspend', 'shrink', 'notify'];
const HARDWARE_OF_IMAGE = { firmware: '', diskBus: '', networkCard: '', osType: '' };
const withoutNull = (_name: string, value: unknown): unknown => value ?? undefined;

/** Creates a template, or changes one. */
export default function TemplateDialog({
  template,
  department = '',
  onClose,
  onDone,
}: {
  template: Template | null;
  /** Proposed for a new one. */
  department?: string;
  onClose: () => void;
  onDone: (id: string) => void;
}) {
  const t = useTranslations('templates');
  const titleOf = useApplicationTitle();
  const tNew = useTranslations('newDrvm');
  const moment = useMoment();
  const viewer = useViewer();
  const kinds = useDvosKinds();
  const { defaultDvos, lacksLinux } = useDefaultDvos();
  const asksDepartment = template === null && !viewer.tenant;
  const departments =
    usePolledQuery({ query: QuotasQuery, pause: !asksDepartment }).data?.tenants.nodes ?? [];
  const body: TemplateBody = template ? JSON.parse(template.body) : {};
  const [name, setName] = useState('');
  const [tenant, setTenant] = useInputState(department);
  const [description, setDescription] = useInputState(template?.description ?? '');
  const [draft, setDraft] = useState(draftOf(template ? body : PROPOSED));
  const [created, create] = useMutation(CreateTemplateMutation);
  const [changed, change] = useMutation(ChangeTemplateMutation);

  const edit = (fields: Partial<Draft>) => setDraft({ ...draft, ...fields });
  const amount = (
    field: Exclude<
      keyof Draft,
      'dvos' | 'image' | 'environment' | 'applications' | 'onDemand' | 'idleAction' | keyof GuestValues
    >,
  ) => ({
    value: draft[field],
    onChange: (value: Quantity) => edit({ [field]: value }),
  });
  const dvos = draft.dvos || defaultDvos;
  const hasLogins = kinds.some((kind) => kind.name === dvos && kind.logins);
  const owner = viewer.tenant ?? template?.tenant ?? tenant;
  const images =
    usePolledQuery({
      query: ImagesQuery,
      variables: { tenant: owner },
      pause: !hasLogins || !owner,
    }).data?.images.nodes.filter(({ files }) => (files === 0) === (dvos === 'vm')) ?? [];
  const endsAt = body.lease?.endsAt;
  const hasLease =
    draft.leaseDays !== '' || (body.lease !== undefined && body.lease.forSeconds === undefined);
  const others = otherSettings(body).map(([field, value]) => `${field}: ${JSON.stringify(value)}`);
  const submit = async () => {
    const fields = changeOf(body, draft);
    const saved = template
      ? (
          await change({
            template: template.id,
            ...editsOf(template, { description }),
            body: JSON.stringify(fields),
          })
        ).data?.changeTemplate
      : (
          await create({
            name: name.trim(),
            tenant: tenant || null,
            description,
            body: JSON.stringify(fields, withoutNull),
          })
        ).data?.createTemplate;
    if (saved) onDone(saved.id);
  };

  return (
    <Dialog title={template ? t('editOf', { name: template.name }) : t('create')} size="xl" onClose={onClose}>
      <Form onSubmit={submit} gap="sm">
        {template === null && (
          <SimpleGrid cols={{ base: 1, sm: 2 }} className="fields">
            <NameInput value={name} onChange={setName} />
            {asksDepartment && (
              <NativeSelect
                label={tNew('department')}
                data={[{ value: '', label: t('allDepartments') }, ...departments.map((each) => each.name)]}
                value={tenant}
                onChange={setTenant}
              />
            )}
          </SimpleGrid>
        )}
        <TextInput label={t('description')} maxLength={500} value={description} onChange={setDescription} />
        <SimpleGrid cols={{ base: 1, sm: 3 }} verticalSpacing="sm">
          <QuantityInput kind="cpu" label={tNew('cpu')} min={0.05} required={!template} {...amount('cpu')} />
          <QuantityInput
            kind="memoryMiB"
            label={tNew('memory')}
            min={192}
            required={!template}
            {...amount('memoryMiB')}
          />
          <QuantityInput kind="diskGiB" label={tNew('disk')} min={0} {...amount('diskGiB')} />
          <QuantityInput
            kind="whole"
            label={tNew('nodes')}
            min={1}
            placeholder={tNew('nodesAny')}
            {...amount('nodes')}
          />
          <NativeSelect
            label={tNew('dvos')}
            data={[...new Set([dvos, ...kinds.map((kind) => kind.name)])].sort()}
            value={dvos}
            description={lacksLinux && tNew('lacksLinux')}
            onChange={(event) =>
              edit({
                dvos: event.currentTarget.value,
                image: '',
                environment: '',
                userData: '',
                ...HARDWARE_OF_IMAGE,
              })
            }
          />
          {hasLogins && (
            <NativeSelect
              label={t('image')}
              data={[...new Set(['host', draft.image || 'host', ...images.map((image) => image.name)])]}
              value={draft.image || 'host'}
              onChange={({ currentTarget: { value } }) =>
                edit({ image: value === 'host' ? '' : value, ...HARDWARE_OF_IMAGE })
              }
            />
          )}
          {dvos === 'vm' && <GuestFields values={draft} hasImage={draft.image !== ''} onChange={edit} />}
          {dvos === 'linux' && owner && (
            <EnvironmentField
              tenant={owner}
              initial={draft.environment}
              onChange={(environment) => edit({ environment })}
            />
          )}
          <QuantityInput
            kind="number"
            label={t('leaseDays')}
            min={0}
            placeholder={endsAt ? moment(endsAt) : t('noLease')}
            {...amount('leaseDays')}
          />
          {hasLease && (
            <QuantityInput
              kind="number"
              label={t('keepDays')}
              min={0}
              placeholder="7"
              {...amount('keepDays')}
            />
          )}
          <NativeSelect
            label={t('idleAction')}
            data={[
              { value: '', label: t('idleActions.none') },
              ...IDLE_ACTIONS.map((value) => ({ value, label: t(`idleActions.${value}`) })),
            ]}
            value={draft.idleAction}
            onChange={(event) => edit({ idleAction: event.currentTarget.value })}
          />
          {draft.idleAction && (
            <QuantityInput
              kind="number"
              label={t('idleMinutes')}
              min={1}
              placeholder="120"
              {...amount('idleMinutes')}
            />
          )}
        </SimpleGrid>
        {draft.idleAction && draft.leaseDays === '' && !endsAt && <Detail>{t('idleNeedsEnd')}</Detail>}
        {hasLogins && (
          <Checkbox.Group
            label={t('applications')}
            value={draft.applications ?? DEFAULT_APPLICATIONS}
            onChange={(applications) => edit({ applications })}
          >
            <Group mt={4}>
              {Object.keys(APPLICATION_TITLES).map((value) => (
                <Checkbox key={value} value={value} label={titleOf(value)} />
              ))}
            </Group>
          </Checkbox.Group>
        )}
        <Checkbox
          label={t('onDemand')}
          description={t('onDemandHint')}
          checked={draft.onDemand}
          onChange={(event) => edit({ onDemand: event.currentTarget.checked })}
        />
        {template && (
          <Detail>
            {t('editWhat')} {others.length > 0 && t('others', { settings: others.join('; ') })}
          </Detail>
        )}
        <FormEnd
          error={created.error ?? changed.error}
          does={t('save')}
          isSending={created.fetching || changed.fetching}
          onClose={onClose}
        />
      </Form>
    </Dialog>
  );
}
