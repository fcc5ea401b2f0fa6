'use client';
import { Button } from '@mantine/core';
import { IconPlayerTrackNext } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { type CSSProperties, useEffect, useEffectEvent, useRef, useState } from 'react';
import { type CombinedError, useClient } from 'urql';
import type { ClusterMapFieldsFragment } from '@/gen/graphql';
import { ClusterAtQuery } from '@/graphql/cluster';
import { Refusal } from '@/parts/refusal';
import { useAddress } from '@/parts/use-address';
import { useMomentWords } from './past-badge';
import classes from './time-slider.module.css';

const STEP_MS = 5 * 60_000;
const DAY_STEPS = 288;
/** Written below the slider, as hours before now. */
const HOURS = [24, 18, 12, 6] as const;
/** The map follows when the slider has rested for so long. */
const RESTED_MS = 200;

/** The cluster as it was. */
export interface Past {
  at: Date;
  map: ClusterMapFieldsFragment;
}

/** The last whole step: moments are round, so that the same one is asked for once. */
const latest = (): number => Math.floor(Date.now() / STEP_MS) * STEP_MS;

/** Null for what is no time, or is still to come. */
function momentOf(text: string | null): Date | null {
  const at = new Date(text ?? '');
  return at.getTime() < Date.now() ? at : null;
}

/**
 * Goes through the last day. What is on the map changes when the response arrives, together with the time that stands
 * beside it: until then both show the previous time.
 */
export function TimeSlider({
  words,
  after,
  onPast,
}: {
  words: string;
  after: number;
  onPast: (past: Past | null) => void;
}) {
  const t = useTranslations('past');
  const moment = useMomentWords();
  const client = useClient();
  const { written, choose } = useAddress();
  const [at, setAt] = useState(() => momentOf(written('at')));
  const [error, setError] = useState<CombinedError>();
  const slider = useRef<HTMLInputElement>(null);
  const write = useEffectEvent((moment: string | null) => {
    if (moment !== written('at')) choose({ at: moment });
  });

  useEffect(() => {
    let isWanted = true;
    const show = async () => {
      write(at?.toISOString() ?? null);
      if (at === null) {
        setError(undefined);
        return onPast(null);
      }
      const asked = { at: at.toISOString(), words, after };
      const { data, error } = await client.query(ClusterAtQuery, asked, { requestPolicy: 'cache-first' });
      if (!isWanted) return;
      setError(error);
      if (data) onPast({ at, map: data.clusterAt });
    };
    const timer = setTimeout(show, at === null ? 0 : RESTED_MS);
    return () => {
      isWanted = false;
      clearTimeout(timer);
    };
  }, [at, words, after, client, onPast]);

  const steps = at === null ? 0 : Math.max(-DAY_STEPS, (at.getTime() - latest()) / STEP_MS - 1);
  return (
    <div>
      <div className={classes.slider} style={{ '--place': 1 + steps / DAY_STEPS } as CSSProperties}>
        {at !== null && (
          <span className={classes.moment} aria-hidden>
            {moment(at)}
          </span>
        )}
        <input
          ref={slider}
          type="range"
          className={classes.range}
          aria-label={t('label')}
          aria-valuetext={at === null ? t('now') : moment(at)}
          data-past={at !== null || undefined}
          min={-DAY_STEPS}
          max={0}
          value={steps}
          onChange={(change) => {
            const to = Number(change.currentTarget.value);
            setAt(to === 0 ? null : new Date(latest() + (to + 1) * STEP_MS));
          }}
        />
      </div>
      <div className={classes.hours} data-past={at !== null || undefined}>
        {HOURS.map((hours) => (
          <span key={hours} aria-hidden>
            −{hours} h
          </span>
        ))}
        {at === null ? (
          <span className={classes.now} aria-hidden>
            {t('now')}
          </span>
        ) : (
          <Button
            className={classes.now ?? ''}
            size="compact-sm"
            rightSection={<IconPlayerTrackNext size={14} aria-hidden />}
            aria-label={t('back')}
            onClick={() => {
              setAt(null);
              // The button goes; who works by keys is to stay here.
              slider.current?.focus();
            }}
          >
            {t('now')}
          </Button>
        )}
      </div>
      <Refusal error={error} />
    </div>
  );
}
