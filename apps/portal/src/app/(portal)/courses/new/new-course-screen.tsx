'use client';
import { suggestName } from '@drvs/input';
import { Button, Checkbox, Flex, NativeSelect, Paper, Skeleton, Stack, Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import dynamic from 'next/dynamic';
import { useLocale, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { CreateCourseMutation } from '@/graphql/courses';
import { QuotasQuery } from '@/graphql/departments';
import { BuildCourseEnvironmentMutation } from '@/graphql/environments';
import { TemplatesQuery } from '@/graphql/templates';
import { TextButton } from '@/parts/buttons';
import { dayOf, endOfDay } from '@/parts/days';
import { valuesOf } from '@/parts/form-values';
import { PATIENT, usePreview } from '@/parts/import/use-preview';
import Link from '@/parts/link';
import { PageForm } from '@/parts/page-form';
import { Refusal } from '@/parts/refusal';
import { ScreenHead } from '@/parts/screen-head';
import { Heading, Note } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';
import { softwareOf } from '../../software/software-input';
import type { TemplateBody } from '../../templates/template-draft';
import { courseHref } from '../course-href';
import { Invitations, InviteField } from '../invitations';
import { RosterFile, RosterSource } from '../roster-source';

const TemplateDialog = dynamic(() => import('../../templates/template-dialog'), { ssr: false });
const RosterPreview = dynamic(() => import('../roster-preview'), { ssr: false });

const SoftwareFields = dynamic(() => import('../../software/software-fields'), { ssr: false });
const OperationProgress = dynamic(
  () => import('@/parts/operation-progress').then((loaded) => loaded.OperationProgress),
  { ssr: false },
);

const DAY_MS = 86_400_000;
const MAX_NAME_LENGTH = 40;
const NAME = /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/;
/** What the header, the drop zone and the summary leave of the window. */
const PREVIEW_HEIGHT = 'max(200px, 100vh - 450px)';

const nameFrom = (text: string): string => suggestName(text).slice(0, MAX_NAME_LENGTH).replace(/-+$/, '');

/** A course in one step: its terms on the left, and on the right its roster, previewed as the terms change. */
export function NewCourseScreen() {
  const t = useTranslations('courses');
  const tNew = useTranslations('newDrvm');
  const tTemplates = useTranslations('templates');
  const language = useLocale();
  const viewer = useViewer();
  const departments = usePolledQuery({ query: QuotasQuery, pause: !!viewer.tenant }).data?.tenants.nodes.map(
    ({ name }) => name,
  );
  const known = usePolledQuery({ query: TemplatesQuery });
  const [typedName, setName] = useInputState<string | undefined>(undefined);
  const [chosenTenant, setTenant] = useInputState<string | undefined>(undefined);
  const [chosenTemplate, setTemplate] = useInputState<string | undefined>(undefined);
  const [lastDay, setLastDay] = useInputState('');
  const [perTeam, setPerTeam] = useInputState(false);
  const [invite, setInvite] = useState('links');
  const [file, setFile] = useState<RosterFile | null>(null);
  const [isAddingTemplate, setAddingTemplate] = useState(false);
  const [created, create] = useMutation(CreateCourseMutation);

  const [built, build] = useMutation(BuildCourseEnvironmentMutation);
  const isTeacher = viewer.role === 'member';

  const name = typedName ?? nameFrom(file?.name.replace(/\.\w+$/, '') ?? '');
  const tenant = viewer.tenant ?? chosenTenant ?? departments?.[0];
  const templates =
    known.data?.templates.filter((each) => (each.tenant ?? (isTeacher ? null : tenant)) === tenant) ?? [];
  const template = templates.find(({ id }) => id === chosenTemplate) ?? templates[0];
  const { lease, dvos }: TemplateBody = JSON.parse(template?.body ?? '{}');
  // Without an end, the DRVMs would not be stopped when idle, and would never give their resources back.
  const needsEnd = (lease?.endsAt ?? lease?.forSeconds) === undefined;
  const today = dayOf(new Date().toISOString());
  // A year passes through 0002, 0020 and 0202 while it is typed.
  const endsAt = lastDay >= today ? endOfDay(lastDay) : null;
  const input =
    file && template && NAME.test(name)
      ? {
          name,
          tenant,
          template: template.id,
          file: file.base64,
          columns: file.columns,
          perTeam,
          invite,
          language,
          endsAt,
        }
      : null;
  // The form will ask for the last day, so until then the preview assumes one instead of warning that there is none.
  const assumedEnd =
    needsEnd && endsAt === null ? endOfDay(dayOf(new Date(Date.now() + DAY_MS).toISOString())) : null;
  const preview = usePreview(
    CreateCourseMutation,
    input && { input: { ...input, endsAt: endsAt ?? assumedEnd, dryRun: true } },
  );
  const result = created.data?.createCourse.course ? created.data.createCourse : undefined;
  const roster = result ?? preview.data?.createCourse;
  const count = roster?.rows.filter(({ outcome }) => outcome !== 'refused').length ?? 0;

  const submit = async (form: HTMLFormElement): Promise<void> => {
    const values = valuesOf(form);
    const course = input && (await create({ input }, PATIENT)).data?.createCourse.course;
    const software = course && (await softwareOf(values));
    if (course && software) await build({ course: course.id, input: software });
  };

  const terms = (
    <>
      <TextInput
        name="name"
        label={tNew('name')}
        description={tNew('nameHint')}
        maxLength={MAX_NAME_LENGTH}
        value={name}
        onChange={setName}
        error={
          name !== '' &&
          !NAME.test(name) &&
          (nameFrom(name) ? t('nameWrong', { name: nameFrom(name) }) : tNew('nameWrong'))
        }
        required
      />
      {!viewer.tenant && (
        <NativeSelect label={tNew('department')} data={departments} value={tenant} onChange={setTenant} />
      )}
      <div>
        <NativeSelect
          label={tTemplates('template')}
          data={
            templates.length > 0
              ? templates.map(({ id, name }) => ({ value: id, label: name }))
              : [{ value: '', label: tTemplates('none') }]
          }
          error={isTeacher && known.data && !template && tTemplates('noneForTeacher')}
          value={template?.id ?? ''}
          onChange={setTemplate}
          required
        />
        {!isTeacher && (
          <TextButton size="sm" py={2} onClick={() => setAddingTemplate(true)}>
            {tTemplates('create')}
          </TextButton>
        )}
      </div>
      <TextInput
        label={t('lastDay')}
        description={t(needsEnd ? 'lastDayHint' : 'lastDayOptional')}
        type="date"
        min={today}
        max="9999-12-30"
        value={lastDay}
        onChange={setLastDay}
        required={needsEnd}
      />
      {dvos === 'linux' && <SoftwareFields rows={2} />}
      <InviteField value={invite} onChange={setInvite} />
      <Checkbox label={t('perTeam')} description={t('perTeamHint')} checked={perTeam} onChange={setPerTeam} />
      <Button type="submit" loading={created.fetching} disabled={count === 0 || preview.isStale}>
        {t('confirm', { count })}
      </Button>
    </>
  );
  return (
    <>
      <PageForm onSubmit={submit}>
        <ScreenHead title={t('create')} />
        <Flex gap="md" direction={{ base: 'column', md: 'row' }} align={{ md: 'flex-start' }}>
          <Paper className="card" p="md" radius="md" w={{ md: 310 }} flex="none">
            <Stack gap="sm">
              {result?.course ? (
                <>
                  <Heading>{t('created', { name: result.course.name })}</Heading>
                  <Invitations course={result.course.name} invitations={result.invitations} />
                  {count < result.rows.length && <Text size="sm">{t('rejectedLater')}</Text>}
                  <Refusal error={built.error} />
                  {built.data && <OperationProgress id={built.data.buildCourseEnvironment.id} />}
                  <Button component={Link} href={courseHref(result.course)} variant="default">
                    {t('open')}
                  </Button>
                </>
              ) : (
                terms
              )}
            </Stack>
          </Paper>
          <Stack gap="sm" flex={1} miw={0}>
            {!result && (
              <RosterSource
                file={file}
                headers={roster?.headers}
                error={preview.error}
                hint={t('rosterHint')}
                onFile={setFile}
              />
            )}
            {!result && (
              <Refusal error={known.error ?? preview.error ?? created.error} isPreview={!!preview.error} />
            )}
            {roster ? (
              <RosterPreview
                roster={assumedEnd || preview.isStale ? { ...roster, endsAt: null } : roster}
                maxHeight={PREVIEW_HEIGHT}
                isStale={preview.isStale}
              />
            ) : preview.isStale ? (
              <Skeleton h={200} />
            ) : (
              !preview.error && <Note>{t(file ? 'previewNeeds' : 'how')}</Note>
            )}
          </Stack>
        </Flex>
      </PageForm>
      {isAddingTemplate && (
        <TemplateDialog
          template={null}
          department={tenant}
          onClose={() => setAddingTemplate(false)}
          onDone={(id) => {
            setAddingTemplate(false);
            setTemplate(id);
            known.refresh();
          }}
        />
      )}
    </>
  );
}
