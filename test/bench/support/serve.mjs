// The process behind startServer (rounds.mjs).
process.once('disconnect', () => process.exit(0));
process.once('message', async (config) => {
  const { serve } = await import(process.argv[2]);
  process.send({ answer: await serve(config) });
});
