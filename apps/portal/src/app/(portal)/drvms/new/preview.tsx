'use client';
import { Paper, Text, Title } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useEffect, useState } from 'react';
import { useMutation } from 'urql';
import type { DepartmentFieldsFragment } from '@/gen/graphql';
import { PlanDrvmMutation } from '@/graphql/drvm';
import { useAmounts } from '@/parts/amounts';
import { Refusal } from '@/parts/refusal';
import { ScrollBox } from '@/parts/scroll-box';
import { Detail, Note } from '@/parts/small';
import { Table } from '@/parts/table';
import { useWords } from '@/parts/use-words';
import { QuotaMeters } from './quota-meters';
import { isWhole, type WishedDrvm } from './request-words';

const SameRequest = dynamic(() => import('./same-request'), { ssr: false });
const PLAN_AFTER_MS = 400;

/** What would come of the form as it is filled in: what is left of the quota, where the DRVM would be, and the same request in words. */
export default function Preview({
  wished: input,
  department,
  isNamed,
}: {
  wished: WishedDrvm;
  department: DepartmentFieldsFragment | undefined;
  isNamed: boolean;
}) {
  const t = useTranslations('newDrvm');
  const { amount } = useAmounts();
  const { reason: inWords } = useWords();
  const [showsWords, setShowsWords] = useState(false);
  const [planned, plan] = useMutation(PlanDrvmMutation);
  const usableGiB = planned.data?.planDrvm.usableDiskGiB;
  const { localMemoryMiB: local, remoteMemoryMiB: remote, largestJob } = planned.data?.planDrvm ?? {};
  const tGuests = useTranslations('guests');
  const [wished] = useDebouncedValue(JSON.stringify(input), PLAN_AFTER_MS);
  useEffect(() => {
    const asked = JSON.parse(wished) as WishedDrvm;
    if (isWhole(asked)) void plan({ input: asked });
  }, [wished, plan]);

  return (
    <>
      {department && (
        <Paper className="card" p="lg" radius="md" component="section" aria-label={t('quota')}>
          <Title order={2} fz={16}>
            {t('quota')}
          </Title>
          <Detail mb="xs" visibleFrom="sm">
            {t('quotaWords')}
          </Detail>
          <QuotaMeters department={department} asked={input} />
        </Paper>
      )}
      <Paper className="card" p="lg" radius="md" component="section" aria-live="polite">
        <Title order={2} fz={16} mb="xs">
          {t('plan')}
        </Title>
        {planned.error ? (
          <Refusal error={planned.error} isPreview />
        ) : planned.data ? (
          <ScrollBox label={t('plan')}>
            <Table heads={[t('node'), t('cpu'), t('memory'), t('disk'), t('reason')]}>
              {planned.data.planDrvm.steps.map((step) => (
                <tr key={step.node}>
                  <td>{step.node}</td>
                  <td className="figure">{amount('cpu', step.cpu)}</td>
                  <td className="figure">{amount('memoryMiB', step.memoryMiB)}</td>
                  <td className="figure">{amount('diskGiB', step.diskGiB)}</td>
                  <td style={{ minWidth: 220 }}>
                    <Detail>{inWords(step.reason, step.why?.code)}</Detail>
                  </td>
                </tr>
              ))}
            </Table>
          </ScrollBox>
        ) : (
          <Note>{t('planning')}</Note>
        )}
        {!planned.error && typeof local === 'number' && (
          <Text size="sm" mt="xs">
            {tGuests('planned', {
              local: amount('memoryMiB', local),
              remote: amount('memoryMiB', remote ?? 0),
            })}{' '}
            {remote ? tGuests('remoteUse') : null}
          </Text>
        )}
        {!planned.error && largestJob && (
          <Text size="sm" mt="xs">
            {t('largestJob', { cpus: largestJob.cpus, memory: amount('memoryMiB', largestJob.memoryMiB) })}
          </Text>
        )}
        {!planned.error && typeof usableGiB === 'number' && (
          <Text size="sm" mt="xs">
            {t('usableDisk', { gib: usableGiB })}
          </Text>
        )}
      </Paper>
      <details onToggle={(event) => setShowsWords(event.currentTarget.open)}>
        <summary>{t('sameRequest')}</summary>
        {showsWords && <SameRequest wished={{ ...input, name: isNamed ? input.name : 'NAME' }} />}
      </details>
    </>
  );
}
