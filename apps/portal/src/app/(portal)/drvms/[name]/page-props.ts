/** What Next gives to each page of a DRVM. */
export interface DrvmPageProps {
  params: Promise<{ name: string }>;
  searchParams: Promise<{ id?: string }>;
}
