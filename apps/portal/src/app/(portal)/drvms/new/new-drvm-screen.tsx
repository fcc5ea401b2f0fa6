'use client';
import {
  Button,
  Checkbox,
  Group,
  NativeSelect,
  Paper,
  SimpleGrid,
  Skeleton,
  Stack,
  Text,
  TextInput,
} from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import dynamic from 'next/dynamic';
import { useRouter } from 'next/navigation';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation, useQuery } from 'urql';
import { QuotasQuery } from '@/graphql/departments';
import { CreateDrvmMutation, QueueDrvmMutation } from '@/graphql/drvm';
import { ImagesQuery } from '@/graphql/images';
import { errorCode } from '@/parts/errors';
import { type GuestValues } from '@/parts/guest-fields';
import { drvmHref } from '@/parts/links';
import { NameInput } from '@/parts/name-input';
import { PageForm } from '@/parts/page-form';
import { type Quantity, QuantityInput } from '@/parts/quantity-input';
import { Refusal } from '@/parts/refusal';
import { ScreenHead } from '@/parts/screen-head';
import { useAddress } from '@/parts/use-address';
import { useDefaultDvos, useDvosKinds } from '@/parts/use-dvos-kinds';
import { useViewer } from '@/session/session';
import { EnvironmentField } from '../../software/environment-field';
import { PURPOSES, type Purpose, PurposeField } from './purpose-field';
import { isWhole } from './request-words';

const NAME = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
/** Comes after the form, which is typed in first. */
const Preview = dynamic(() => import('./preview'), { ssr: false, loading: () => <Skeleton h={260} /> });
const GuestFields = dynamic(() => import('@/parts/guest-fields'), { ssr: false });
/** Previewed while an amount is missing or not valid. */
const NOTHING = { cpu: 0, memoryMiB: 0, diskGiB: 0, nodeCount: null };
const REPLICAS = ['1', '2', '3', '4', '5'];
const FEATURES = ['consoles', 'migration', 'replicas', 'snapshots'] as const;

/** A DRVM asked for by what it needs; the placement that the same request would get is shown as one types. */
export function NewDrvmScreen() {
  const t = useTranslations('newDrvm');
  const tTemplates = useTranslations('templates');
  const router = useRouter();
  const viewer = useViewer();
  const [{ data }] = useQuery({ query: QuotasQuery });
  const [name, setName] = useState('');
  const [owner, setOwner] = useInputState('');
  // What is in the address is the proposal of whoever led here.
  const { written } = useAddress();
  const [chosenTenant, setTenant] = useInputState<string | null>(written('tenant'));
  const [typedCpu, setCpu] = useState<Quantity | undefined>(Number(written('cpu')) || undefined);
  const [typedMemory, setMemory] = useState<Quantity | undefined>(Number(written('memory')) || undefined);
  const [typedDisk, setDisk] = useState<Quantity>();
  const [isPersonal, setPersonal] = useInputState<boolean | undefined>(undefined);
  const [isSite, setSite] = useInputState(false);
  const [chosenPurpose, setPurpose] = useState<Purpose>();
  const [environment, setEnvironment] = useState({ tenant: '', name: '' });
  const [nodeCount, setNodeCount] = useState<Quantity>('');
  const [chosenDvos, setDvos] = useState<string>();
  const [chosenImage, setImage] = useInputState('');
  const [replicas, setReplicas] = useInputState('1');
  const [chosenPolicy, setPolicy] = useInputState<string | undefined>(undefined);
  const [guests, setGuests] = useState<Quantity>(1);
  const [guestValues, setGuestValues] = useState<GuestValues>({});
  const [chosenOnDemand, setOnDemand] = useState<boolean>();
  const [isUnfolded, setUnfolded] = useState(false);
  const [created, create] = useMutation(CreateDrvmMutation);
  const [queued, queue] = useMutation(QueueDrvmMutation);

  const tenants = data?.tenants.nodes.map((tenant) => tenant.name) ?? [];
  const tenant = viewer.tenant ?? chosenTenant ?? tenants[0] ?? null;
  const department = data?.tenants.nodes.find((each) => each.name === tenant);
  const { defaultDvos, lacksLinux, isLoaded } = useDefaultDvos();
  // A department that was allowed linux gets it proposed also where the site's default is mol.
  const proposesLinux =
    !lacksLinux &&
    (department?.allowedDvos.includes('linux') ||
      (defaultDvos === 'linux' && (!department || viewer.role === 'supra-admin')));
  const purpose = chosenPurpose ?? (proposesLinux ? 'jobs' : 'webassembly');
  // A click on a checked radio button is no change, so a proposal that may still change is not shown as checked.
  const isPurposeSettled = chosenPurpose !== undefined || (isLoaded && data !== undefined);
  const proposed = PURPOSES[purpose];
  const dvos = chosenDvos ?? proposed.dvos;
  const cpu = typedCpu ?? proposed.cpu;
  const memoryMiB = typedMemory ?? proposed.memoryMiB;
  const diskGiB = typedDisk ?? proposed.diskGiB;
  const onDemand = chosenOnDemand ?? proposed.onDemand;
  const choosePurpose = (chosen: Purpose): void => {
    setPurpose(chosen);
    for (const reset of [setDvos, setCpu, setMemory, setDisk, setOnDemand]) reset(undefined);
  };
  const kinds = useDvosKinds();
  const kind = kinds.find((each) => each.name === dvos);
  // A job gets no more than one slice has, and a guest that is spread would have most of its memory as swap.
  const policy = chosenPolicy ?? (kind?.nativePrograms && nodeCount === '' ? 'pack' : 'spread');
  const features = FEATURES.filter((feature) => kind?.[feature]).map((feature) =>
    t(`dvosFeatures.${feature}`),
  );
  const canReplicate = kind?.replicas !== false || kind.guests === true;
  const hasImages = kind?.nativePrograms === true && tenant !== null;
  const [{ data: listed }] = useQuery({ query: ImagesQuery, variables: { tenant }, pause: !hasImages });
  const images =
    listed?.images.nodes
      .filter((each) => each.tenant === tenant && (each.files === 0) === !!kind?.guests)
      .map((each) => each.name) ?? [];
  const image = hasImages && images.includes(chosenImage) ? chosenImage : '';
  const hasAccounts = dvos === 'linux' && (isPersonal ?? owner.trim() === '');
  const input = {
    name: NAME.test(name) ? name : 'preview',
    tenant,
    cpu: Number(cpu),
    memoryMiB: Number(memoryMiB),
    diskGiB: Number(diskGiB),
    nodeCount: nodeCount === '' ? null : Number(nodeCount),
    replicas: canReplicate ? Number(replicas) : 1,
    policy,
    dvos,
    ...(kind?.guests && Number(guests) > 1 && { guests: Number(guests) }),
    ...(image !== '' && { image }),
    ...(kind?.guests &&
      (Object.fromEntries(
        Object.entries(guestValues).filter(([field, value]) => value && (image || field === 'userData')),
      ) as GuestValues)),
    ...(dvos === 'linux' &&
      environment.tenant === tenant &&
      environment.name !== '' && { environment: environment.name }),
    ...(dvos === 'linux' && { accounts: hasAccounts ? (isSite ? 'site' : 'personal') : 'shared' }),
    ...(owner.trim() !== '' && { owner: owner.trim() }),
    ...(onDemand && { onDemand }),
  };
  const isAllowed =
    !kind?.nativePrograms ||
    viewer.role === 'supra-admin' ||
    department?.allowedDvos.includes(dvos) !== false;
  const isComplete = isWhole(input) && isAllowed;

  const submit = async () => {
    const { data: response } = await create({ input });
    if (response) router.push(drvmHref(response.createDrvm.drvm.name, response.createDrvm.drvm.id));
  };

  return (
    <Stack gap="lg" maw={920}>
      <ScreenHead title={t('title')} what={t('what')} />
      <PageForm onSubmit={submit} gap="lg">
        <Paper className="card" p="lg" radius="md">
          <PurposeField
            value={isPurposeSettled && dvos === proposed.dvos ? purpose : null}
            onChange={choosePurpose}
          />
          {lacksLinux && (
            <Text size="sm" mb="lg" role="note">
              {t('lacksLinux')}
            </Text>
          )}
          <SimpleGrid cols={{ base: 1, sm: 2 }}>
            <NameInput
              value={name}
              onChange={setName}
              error={name !== '' && !NAME.test(name) ? t('nameWrong') : null}
            />
            {viewer.tenant ? (
              <TextInput
                label={t('department')}
                description={t('departmentHint')}
                value={viewer.tenant}
                readOnly
              />
            ) : (
              <NativeSelect
                label={t('department')}
                description={t('departmentHint')}
                data={tenants}
                value={tenant ?? ''}
                onChange={setTenant}
                required
              />
            )}
            <QuantityInput
              kind="cpu"
              label={t('cpu')}
              description={t('cpuHint')}
              value={cpu}
              onChange={setCpu}
              min={0.05}
              required
            />
            <QuantityInput
              kind="memoryMiB"
              label={t('memory')}
              description={t('memoryHint')}
              value={memoryMiB}
              onChange={setMemory}
              min={192}
              required
            />
            <QuantityInput
              kind="diskGiB"
              label={t('disk')}
              description={t('diskHint')}
              value={diskGiB}
              onChange={setDisk}
              min={0}
            />
            {hasImages && (
              <NativeSelect
                label={t('image')}
                name="image"
                data={[{ value: '', label: kind?.guests ? 'Debian' : t('hostImage') }, ...images]}
                value={image}
                onChange={setImage}
              />
            )}
            {dvos === 'linux' && tenant && (
              <EnvironmentField
                key={tenant}
                tenant={tenant}
                initial={input.environment}
                onChange={(chosen) => setEnvironment({ tenant, name: chosen })}
              />
            )}
          </SimpleGrid>
          <details
            open={isUnfolded || !isAllowed}
            onToggle={(event) => setUnfolded(event.currentTarget.open)}
            style={{ marginTop: 'var(--mantine-spacing-md)' }}
          >
            <summary>{t('advanced')}</summary>
            <SimpleGrid cols={{ base: 1, sm: 2 }} mt="sm">
              <QuantityInput
                kind="whole"
                label={t('nodes')}
                description={t('nodesHint')}
                value={nodeCount}
                onChange={setNodeCount}
                min={1}
                placeholder={t('nodesAny')}
              />
              <NativeSelect
                label={t('replicas')}
                description={t(
                  kind?.guests ? 'replicasMemory' : kind?.pooledFiles ? 'replicasPooled' : 'replicasHint',
                )}
                data={REPLICAS}
                value={input.replicas}
                disabled={!canReplicate}
                onChange={setReplicas}
              />
              <NativeSelect
                label={t('policy')}
                description={t('policyHint')}
                data={[
                  { value: 'spread', label: t('spread') },
                  { value: 'pack', label: t('pack') },
                ]}
                value={policy}
                onChange={setPolicy}
              />
              <NativeSelect
                label={t('dvos')}
                description={t('dvosSupports', { features: features.join(', ') || '–' })}
                data={kind ? kinds.map((each) => each.name) : [dvos]}
                value={dvos}
                error={isAllowed ? null : t('dvosNotAllowed', { dvos })}
                onChange={(event) => setDvos(event.currentTarget.value)}
              />
              {kind?.guests && (
                <QuantityInput
                  kind="whole"
                  label={t('guests')}
                  description={t('guestsHint')}
                  value={guests}
                  onChange={setGuests}
                  min={1}
                />
              )}
              {t.has(`dvosUses.${dvos}`) && (
                <Text size="sm" style={{ alignSelf: 'end' }}>
                  {t(`dvosUses.${dvos}`)}
                </Text>
              )}
              {kind?.guests && (
                <GuestFields
                  values={guestValues}
                  hasImage={image !== ''}
                  onChange={(change) => setGuestValues({ ...guestValues, ...change })}
                />
              )}
              <TextInput
                label={t('owner')}
                name="owner"
                description={t('ownerHint')}
                value={owner}
                onChange={setOwner}
              />
              {dvos === 'linux' && (
                <Checkbox
                  label={t('personalAccounts')}
                  description={t('personalAccountsHint')}
                  style={{ alignSelf: 'end' }}
                  checked={hasAccounts}
                  onChange={setPersonal}
                />
              )}
              {hasAccounts && viewer.role === 'supra-admin' && (
                <Checkbox
                  label={t('siteAccounts')}
                  description={t('siteAccountsHint')}
                  style={{ alignSelf: 'end' }}
                  checked={isSite}
                  onChange={setSite}
                />
              )}
              <Checkbox
                label={tTemplates('onDemand')}
                description={tTemplates('onDemandHint')}
                style={{ alignSelf: 'end' }}
                checked={onDemand}
                onChange={(event) => setOnDemand(event.currentTarget.checked)}
              />
            </SimpleGrid>
          </details>
        </Paper>
        {isAllowed && (
          <Preview
            wished={isWhole(input) ? input : { ...input, ...NOTHING }}
            department={department}
            isNamed={NAME.test(name)}
          />
        )}
        <Refusal error={queued.error ?? created.error} />
        <Group>
          <Button type="submit" loading={created.fetching} disabled={!isComplete || !NAME.test(name)}>
            {t('create')}
          </Button>
          {created.error && errorCode(created.error) === 'InsufficientResources' && (
            <Button
              variant="default"
              loading={queued.fetching}
              onClick={async () => (await queue({ input })).data && router.push('/drvms')}
            >
              {t('queue')}
            </Button>
          )}
          <Button variant="subtle" color="gray" onClick={() => router.back()}>
            {t('back')}
          </Button>
        </Group>
      </PageForm>
    </Stack>
  );
}
