'use client';
import { Group, SegmentedControl, Skeleton, Stack, TextInput } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { IconPlus } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useDeferredValue, useState } from 'react';
import { METRICS } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { Empty } from '@/parts/empty';
import { LiveBadge } from '@/parts/live-badge';
import { MetricMeters } from '@/parts/metric-meters';
import { Pages } from '@/parts/pages';
import { ScreenHead } from '@/parts/screen-head';
import { Heading, Note } from '@/parts/small';
import { useAddress } from '@/parts/use-address';
import { useClusterMap } from '@/parts/use-cluster-map';
import { useViewer } from '@/session/session';
import { useKiosk } from '@/shell/kiosk';
import { KioskButton } from '@/shell/kiosk-button';
import { ClusterMap } from './cluster-map';
import { FirstSteps } from './first-steps';
import { PastBadge } from './past-badge';
import { type Past, TimeSlider } from './time-slider';

const VIEWS = ['map', 'graph'] as const;
/** Nodes of a page, as the API gives them. */
const NODES_SHOWN = 50;
const SEARCH_AFTER_MS = 300;
const ClusterGraph = dynamic(() => import('./cluster-graph'), {
  ssr: false,
  loading: () => <Skeleton h={290} />,
});

const DepartmentHome = dynamic(() => import('./department-home'), {
  ssr: false,
  loading: () => <Skeleton h={240} />,
});
const PoolTile = dynamic(() => import('./pool-tile'), { ssr: false });
const SetupSteps = dynamic(() => import('./setup-steps'), { ssr: false });
const EnrolDialog = dynamic(() => import('./enrol-dialog'), { ssr: false });

/** What the cluster has, who holds it, and how much of it is in use: now, or at a moment of the last day. */
export function ClusterScreen({ areStepsAside }: { areStepsAside: boolean }) {
  const t = useTranslations('cluster');
  const tPast = useTranslations('past');
  const tDrvms = useTranslations('drvms');
  const viewer = useViewer();
  const [search, setSearch] = useState({ words: '', after: 0 });
  const [{ words, after }] = useDebouncedValue(search, SEARCH_AFTER_MS);
  const live = useClusterMap({ ...(words && { words }), ...(after > 0 && { after }) });
  const { error, updatedAt } = live;
  // Drawn in pieces, between which the page responds: a large cluster changes all over every second.
  const map = useDeferredValue(live.map);
  const { chosen, choose } = useAddress();
  const metric = chosen('metric', METRICS);
  const view = chosen('view', VIEWS);
  const [past, setPast] = useState<Past | null>(null);
  const [isEnrolling, setEnrolling] = useState(false);
  const isKiosk = useKiosk();
  const addNode = viewer.role === 'supra-admin' && !isKiosk && (
    <ActionButton icon={IconPlus} variant="default" onClick={() => setEnrolling(true)}>
      {t('addNode')}
    </ActionButton>
  );
  const enrolling = isEnrolling && <EnrolDialog onClose={() => setEnrolling(false)} />;

  if (!map) return <Awaited error={error} onRetry={live.refresh} height={320} />;
  if (map.all === 0)
    return (
      <Stack gap="lg">
        <ScreenHead title={t('title')}>{addNode}</ScreenHead>
        {enrolling}
        {addNode && <SetupSteps nodes={0} />}
        {viewer.role === 'supra-admin' ? (
          <Empty title={t('noNodes')} hint={t('noNodesHint')} />
        ) : (
          <FirstSteps
            nodes={map.nodes}
            areAside={areStepsAside}
            otherwise={<Empty title={tDrvms('none')} hint={tDrvms('noneHintMember')} />}
          />
        )}
      </Stack>
    );
  const seen = past?.map ?? map;
  const isKnown = past === null || seen.up > 0;
  return (
    <Stack gap="lg">
      <ScreenHead
        title={t('title')}
        what={t('summary', {
          nodes: seen.all,
          up: seen.up,
          drvms: seen.drvms,
        })}
      >
        <Group>
          {past ? <PastBadge at={past.at} /> : <LiveBadge updatedAt={updatedAt} />}
          <KioskButton />
          {addNode}
        </Group>
      </ScreenHead>
      {enrolling}
      {past === null &&
        (addNode && map.drvms === 0 ? (
          <SetupSteps nodes={map.all} />
        ) : (
          <FirstSteps nodes={map.nodes} areAside={areStepsAside} />
        ))}
      {viewer.tenant && past === null ? (
        <DepartmentHome used={map.used} />
      ) : (
        isKnown && (
          <MetricMeters
            capacity={seen.capacity}
            allocated={seen.allocated}
            used={seen.used}
            belowDisk={past === null && <PoolTile />}
          />
        )
      )}
      <Group justify="space-between">
        <Heading>{t('map')}</Heading>
        <Group>
          <SegmentedControl
            aria-label={t('view')}
            size="xs"
            value={view}
            onChange={(value) => choose({ view: value === VIEWS[0] ? null : value })}
            data={VIEWS.map((each) => ({ value: each, label: t(`views.${each}`) }))}
          />
          <SegmentedControl
            aria-label={t('metric')}
            size="xs"
            value={metric}
            onChange={(value) => choose({ metric: value === METRICS[0] ? null : value })}
            data={METRICS.map((each) => ({ value: each, label: t(`metrics.${each}`) }))}
          />
        </Group>
      </Group>
      <TimeSlider words={words} after={after} onPast={setPast} />
      {seen.all > NODES_SHOWN && (
        <TextInput
          label={t('find')}
          type="search"
          maw={360}
          value={search.words}
          onChange={(change) => setSearch({ words: change.currentTarget.value, after: 0 })}
        />
      )}
      {!isKnown ? (
        <Empty title={tPast('nothing')} hint={tPast('nothingHint')} />
      ) : view === 'map' ? (
        <ClusterMap nodes={seen.nodes} metric={metric} />
      ) : (
        <ClusterGraph nodes={seen.nodes} metric={metric} />
      )}
      {seen.all > NODES_SHOWN && (
        <Pages
          after={search.after}
          before={seen.after}
          shown={seen.nodes.length}
          found={seen.found}
          size={NODES_SHOWN}
          onAfter={(after) => setSearch({ words: search.words, after })}
        />
      )}
      {viewer.role !== 'supra-admin' && viewer.tenant && (
        <Note>{t('redacted', { tenant: viewer.tenant })}</Note>
      )}
    </Stack>
  );
}
