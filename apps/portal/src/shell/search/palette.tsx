'use client';
import '@mantine/spotlight/styles.css';
import { createSpotlight, Spotlight } from '@mantine/spotlight';
import { IconSearch } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { type KeyboardEvent, type ReactNode, useContext, useEffect, useRef, useState } from 'react';
import { useQuery } from 'urql';
import { MeQuery } from '@/graphql/session';
import { ViewerContext } from '@/session/viewer-context';
import { ManualResults } from './manual-results';
import classes from './palette.module.css';
import { PortalResults } from './portal-results';

const MAX_QUERY_LENGTH = 100;
const [store, palette] = createSpotlight();

/** The search of the portal and the manual. It opens whenever `openings` grows. */
export default function Palette({ openings }: { openings: number }): ReactNode {
  const t = useTranslations('palette');
  const [query, setQuery] = useState('');
  const list = useRef<HTMLDivElement>(null);
  // The manual's pages need no session, so there the palette asks whether there is one.
  const known = useContext(ViewerContext);
  const [{ data }] = useQuery({ query: MeQuery, pause: known !== null });
  const viewer = known ?? data?.me;
  // biome-ignore lint/correctness/useExhaustiveDependencies: each request opens it again
  useEffect(() => palette.open(), [openings]);

  // Spotlight selects the first result at each keystroke, which misses those that arrive later.
  const openFirst = ({ key, nativeEvent }: KeyboardEvent): void => {
    if (key === 'Enter' && !nativeEvent.isComposing && !list.current?.querySelector('[data-selected]'))
      list.current?.querySelector<HTMLElement>('[data-action]')?.click();
  };
  const words = query.trim();
  const label = t(viewer ? 'placeholder' : 'placeholderManual');
  const manual = words !== '' && <ManualResults words={words} />;
  return (
    <Spotlight.Root
      store={store}
      shortcut={null}
      query={query}
      onQueryChange={setQuery}
      scrollable
      maxHeight="60vh"
    >
      <Spotlight.Search
        leftSection={<IconSearch size={18} aria-hidden />}
        placeholder={label}
        aria-label={label}
        maxLength={MAX_QUERY_LENGTH}
        onKeyDown={openFirst}
      />
      <Spotlight.ActionsList>
        <div ref={list} className={classes.results}>
          {!known && manual}
          {viewer && (
            <ViewerContext value={viewer}>
              <PortalResults words={words} />
            </ViewerContext>
          )}
          {known && manual}
          {words !== '' && <Spotlight.Empty className={classes.empty}>{t('nothing')}</Spotlight.Empty>}
        </div>
      </Spotlight.ActionsList>
    </Spotlight.Root>
  );
}
