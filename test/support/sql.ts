import pg from 'pg';

/** Runs SQL on a connection of its own, with the server's default settings. */
export async function sql(url: string, text: string, values?: unknown[]) {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  try {
    return (await client.query(text, values)).rows;
  } finally {
    await client.end();
  }
}

/** Sets defaults for the database's future sessions, as its administrator would. */
export async function setDefaults(url: string, settings: Record<string, string>) {
  const name = new URL(url).pathname.slice(1);
  await sql(
    url,
    Object.entries(settings)
      .map(([key, value]) => `ALTER DATABASE "${name}" SET ${key} = '${value}'`)
      .join(';'),
  );
}
