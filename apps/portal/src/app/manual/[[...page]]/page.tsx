import type { Metadata } from 'next';
import { notFound } from 'next/navigation';
import { getLocale, getTranslations } from 'next-intl/server';
import type { ReactNode } from 'react';
import { languageOf } from '@/manual/address';
import { installedManual } from '@/manual/installed';
import type { ManualPage } from '@/manual/render';
import classes from './manual.module.css';
import { ManualHeader } from './manual-header';

interface Props {
  params: Promise<{ page?: string[] }>;
}

const pathOf = async ({ params }: Props): Promise<string> => (await params).page?.join('/') ?? '';

async function pageOf(props: Props): Promise<ManualPage> {
  return (await installedManual().page(await pathOf(props))) ?? notFound();
}

export async function generateMetadata(props: Props): Promise<Metadata> {
  return { title: (await pageOf(props)).title };
}

/** Needs no session: it also explains how to sign in. */
export default async function Page(props: Props): Promise<ReactNode> {
  const { html } = await pageOf(props);
  const language = languageOf(await pathOf(props));
  const t = await getTranslations('manual');
  return (
    <div className={classes.frame}>
      <ManualHeader />
      <main>
        {language === 'en' && (await getLocale()) !== 'en' && (
          <p className={classes.language}>{t('inEnglish')}</p>
        )}
        <article
          lang={language}
          className={`card ${classes.page}`}
          // biome-ignore lint/security/noDangerouslySetInnerHtml: our own pages, whose raw HTML renderPage escapes
          dangerouslySetInnerHTML={{ __html: html }}
        />
      </main>
    </div>
  );
}
