import type { Metadata } from 'next';
import { notFound } from 'next/navigation';
import { getLocale, getTranslations } from 'next-intl/server';
import type { ReactNode } from 'react';
import { installedManual } from '@/manual/installed';
import type { ManualPage } from '@/manual/render';
import classes from './manual.module.css';
import { ManualHeader } from './manual-header';

interface Props {
  params: Promise<{ page?: string[] }>;
}

async function pageOf({ params }: Props): Promise<ManualPage> {
  return (await installedManual().page((await params).page?.join('/') ?? '')) ?? notFound();
}

export async function generateMetadata(props: Props): Promise<Metadata> {
  return { title: (await pageOf(props)).title };
}

/** Needs no session: it also explains how to sign in. */
export default async function Page(props: Props): Promise<ReactNode> {
  const { html } = await pageOf(props);
  const t = await getTranslations('manual');
  return (
    <div className={classes.frame}>
      <ManualHeader />
      <main>
        {(await getLocale()) !== 'en' && <p className={classes.language}>{t('inEnglish')}</p>}
        {/* biome-ignore lint/security/noDangerouslySetInnerHtml: our own pages, whose raw HTML renderPage escapes */}
        <article lang="en" className={`card ${classes.page}`} dangerouslySetInnerHTML={{ __html: html }} />
      </main>
    </div>
  );
}
