'use client';
import { Anchor, Button, NativeSelect } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation, useQuery } from 'urql';
import type { CoursesQuery as QueryData } from '@/gen/graphql';
import { BASE_PATH } from '@/graphql/addresses';
import { CoursesQuery } from '@/graphql/courses';
import { LinkLtiCourseMutation, LtiLaunchQuery } from '@/graphql/lti';
import { Form } from '@/parts/form';
import { valuesOf } from '@/parts/form-values';
import { useAllPages } from '@/parts/lists/use-all-pages';
import { Refusal } from '@/parts/refusal';
import { Note } from '@/parts/small';
import { EntryCard } from '@/session/entry-card';

/** A course that is created in another tab appears by itself. */
const REFRESH_MS = 5_000;
const coursesOf = ({ courses }: QueryData): QueryData['courses'] => courses;

export function LinkScreen({ ticket }: { ticket: string }): ReactNode {
  const t = useTranslations('lti.link');
  const [{ data, error }] = useQuery({ query: LtiLaunchQuery, variables: { ticket } });
  const { items } = useAllPages(CoursesQuery, coursesOf, REFRESH_MS);
  const [linking, link] = useMutation(LinkLtiCourseMutation);
  const choices = (items ?? [])
    .filter(({ state }) => state === 'active')
    .map(({ id, name, tenant }) => ({ value: id, label: `${name} (${tenant})` }));
  const submit = async (form: HTMLFormElement): Promise<void> => {
    const path = (await link({ course: valuesOf(form).text('course'), ticket })).data?.linkLtiCourse.path;
    if (path) location.replace(BASE_PATH + path);
  };
  return (
    <EntryCard title={t('title')} what={data ? t('what', data.ltiLaunch) : undefined}>
      <Refusal error={error} />
      {data && (
        <Form onSubmit={submit}>
          <NativeSelect
            name="course"
            label={t('course')}
            data={[{ value: '', label: '' }, ...choices]}
            required
          />
          <Refusal error={linking.error} />
          <Button type="submit" loading={linking.fetching}>
            {t('does')}
          </Button>
          <Note>{t('missing')}</Note>
          <Anchor href={`${BASE_PATH}/courses/new`} target="_blank" size="sm">
            {t('create')}
          </Anchor>
        </Form>
      )}
    </EntryCard>
  );
}
