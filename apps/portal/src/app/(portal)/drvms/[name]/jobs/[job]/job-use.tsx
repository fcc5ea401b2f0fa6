'use client';
import { Alert, SimpleGrid, Stack } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';
import { type ReactNode, useMemo } from 'react';
import { useAmounts } from '@/parts/amounts';
import { ChartLegend, HistoryChart } from '@/parts/history-chart';
import { Section } from '@/parts/section';
import { Note, Strong } from '@/parts/small';
import type { Job, Report } from './job-types';

/** CPU and memory over the job's elapsed time, against its request. */
export default function JobUse({ job, report }: { job: Job; report: Report }): ReactNode {
  const t = useTranslations('jobs.page');
  const { amount, duration } = useAmounts();
  const { cpus, memoryMiB, timeLimitSeconds } = report.suggestion;
  const advice = [
    cpus && t('suggestCpus', { asked: job.cpus, cpus }),
    memoryMiB &&
      t(memoryMiB * report.nodeCount > job.memoryMiB ? 'suggestMoreMemory' : 'suggestMemory', {
        asked: amount('memoryMiB', job.memoryMiB),
        peak: amount('memoryMiB', job.peakMemoryMiB),
        memory: amount('memoryMiB', memoryMiB),
      }),
    timeLimitSeconds && t('suggestTime', { time: duration(timeLimitSeconds * 1_000) }),
  ].filter(Boolean);
  const moves = report.moves.map(({ elapsedSeconds, from, to }) =>
    t(to ? 'moved' : 'saved', { at: duration(elapsedSeconds * 1_000), from, to: to ?? '' }),
  );
  return (
    <Section title={t('use')}>
      <Stack gap="sm">
        {advice.length > 0 && (
          <Alert color="yellow" role="note" title={t(job.state === 'COMPLETED' ? 'tooMuch' : 'tooLittle')}>
            {advice.join(' ')}
          </Alert>
        )}
        {report.samples.length < 2 ? (
          <Note>{t('noSamples')}</Note>
        ) : (
          <SimpleGrid cols={{ base: 1, md: 2 }}>
            <Chart
              metric="cpus"
              requested={report.reservedCpus}
              efficiency={report.cpuEfficiency}
              report={report}
            />
            <Chart
              metric="memoryMiB"
              requested={job.memoryMiB}
              efficiency={report.memoryEfficiency}
              report={report}
            />
          </SimpleGrid>
        )}
        {moves.length > 0 && <Note>{t('moves', { moves: moves.join(' · ') })}</Note>}
      </Stack>
    </Section>
  );
}

/** `0:45`, `12:30` or `26:00:00`, as Slurm writes a time. */
function clockOf(seconds: number): string {
  const [hours, minutes] = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60];
  const two = (value: number): string => String(value).padStart(2, '0');
  return `${hours > 0 ? `${hours}:${two(minutes)}` : minutes}:${two(Math.floor(seconds) % 60)}`;
}

function Chart({
  metric,
  requested,
  efficiency,
  report: { samples, stepSeconds, moves },
}: {
  metric: 'cpus' | 'memoryMiB';
  requested: number;
  efficiency: number | null | undefined;
  report: Report;
}): ReactNode {
  const t = useTranslations('jobs.page');
  const format = useFormatter();
  const times = useMemo(() => samples.map((_, at) => (at + 1) * stepSeconds), [samples, stepSeconds]);
  const rows = useMemo(
    () => [samples.map((sample) => sample[metric] ?? null), samples.map(() => requested)],
    [samples, metric, requested],
  );
  const marks = useMemo(
    () => moves.map(({ elapsedSeconds }) => ({ at: elapsedSeconds, label: '' })),
    [moves],
  );
  const title = t(`charts.${metric}`, {
    share: efficiency == null ? '–' : format.number(efficiency, { style: 'percent' }),
  });
  return (
    <div>
      <Strong>{title}</Strong>
      <ChartLegend labels={[t('used'), t('requested')]} />
      <HistoryChart
        label={title}
        times={times}
        rows={rows}
        marks={marks}
        span={[0, samples.length * stepSeconds]}
        least={requested}
        words={(value) => format.number(value, { maximumFractionDigits: 2 })}
        time={clockOf}
      />
    </div>
  );
}
