import type { Metadata } from 'next';
import { DrvmScreen } from './drvm-screen';
import type { DrvmPageProps } from './page-props';

export async function generateMetadata({ params }: DrvmPageProps): Promise<Metadata> {
  return { title: decodeURIComponent((await params).name) };
}

export default async function DrvmPage({ params, searchParams }: DrvmPageProps) {
  return <DrvmScreen name={decodeURIComponent((await params).name)} id={(await searchParams).id ?? null} />;
}
