import { installedManual } from '@/manual/installed';

export async function GET(request: Request): Promise<Response> {
  const { searchParams } = new URL(request.url);
  const hits = await installedManual().search(
    searchParams.get('q') ?? '',
    searchParams.get('locale') ?? 'en',
  );
  return Response.json(hits);
}
