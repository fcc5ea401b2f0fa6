'use client';
import { Alert, Button, Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { RestrictCourseAccountsMutation } from '@/graphql/departments';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import type { Person } from './person-menu';

/** Offers to restrict the accounts that courses created unrestricted, if there are any. */
export function CourseAccountsAlert({ people, onDone }: { people: readonly Person[]; onDone: () => void }) {
  const t = useTranslations('departments');
  const [isConfirming, setConfirming] = useState(false);
  const [, restrict] = useMutation(RestrictCourseAccountsMutation);
  const names = people.filter(({ needsRestriction }) => needsRestriction).map(({ name }) => name);
  const count = names.length;
  if (count === 0) return null;
  return (
    <Alert color="orange" role="status">
      <Stack gap="xs" align="flex-start">
        {t('courseAccounts', { count })}
        <Button size="xs" variant="default" onClick={() => setConfirming(true)}>
          {t('bulk.restrict.title', { count })}
        </Button>
      </Stack>
      {isConfirming && (
        <ConfirmDialog
          title={t('bulk.restrict.title', { count })}
          what={`${names.join(', ')}. ${t('bulk.restrict.what')}`}
          does={t('restrict')}
          act={() => restrict({})}
          onClose={() => setConfirming(false)}
          onDone={onDone}
        />
      )}
    </Alert>
  );
}
