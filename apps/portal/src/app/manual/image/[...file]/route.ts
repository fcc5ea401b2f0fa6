import { installedManual } from '@/manual/installed';

export async function GET(
  _request: Request,
  { params }: { params: Promise<{ file: string[] }> },
): Promise<Response> {
  const image = await installedManual().image((await params).file.join('/'));
  if (!image) return new Response(null, { status: 404 });
  return new Response(image.bytes, {
    headers: { 'content-type': image.type, 'cache-control': 'public, max-age=3600' },
  });
}
