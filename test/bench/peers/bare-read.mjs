// The peer of a read: a Fastify route that runs the API's two statements, for the token and for the DRVM, and sends the rows.
import Fastify from 'fastify';
import pg from 'pg';

const { DATABASE_URL, PORT, STATEMENTS } = process.env;
const { token, tokenId, drvm } = JSON.parse(STATEMENTS);
const pool = new pg.Pool({ connectionString: DATABASE_URL });

const app = Fastify();
app.get('/api/v1/drvms/:id', async ({ params }) => {
  await pool.query({ ...token, values: [[tokenId]] });
  return (await pool.query({ ...drvm, values: [[params.id]] })).rows;
});
await app.listen({ port: Number(PORT), host: '127.0.0.1' });
