import { stringifyDocument } from '@urql/core';
import { headers } from 'next/headers';
import type { ReactNode } from 'react';
import { BASE_PATH } from '@/graphql/addresses';
import { OpenApplicationMutation } from '@/graphql/interactive';

declare global {
  /** The errors of the first request, if the application is not ready. A failed start is reported only once. */
  var drvsHeadStart: Promise<{ message: string }[] | undefined> | undefined;
}

const SCRIPT = `globalThis.drvsHeadStart = (async () => {
  const { url, request } = document.currentScript.dataset;
  const post = async (body, more) =>
    (await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json', ...more }, body })).json();
  const { me } = (await post('{"query":"{ me { csrfToken } }"}')).data;
  const { data, errors } = await post(request, { 'x-csrf-token': me.csrfToken });
  const ready = data?.openApplication.url;
  return ready ? new Promise(() => location.replace(ready)) : errors;
})().catch(() => {})`;

/** Asks for the application before the portal's scripts have loaded, which takes a slow computer about a second. */
export async function HeadStart(variables: { drvm: string; application: string }): Promise<ReactNode> {
  return (
    <script
      nonce={(await headers()).get('x-nonce') ?? undefined}
      data-url={`${BASE_PATH}/graphql`}
      data-request={JSON.stringify({ query: stringifyDocument(OpenApplicationMutation), variables })}
      suppressHydrationWarning
    >
      {SCRIPT}
    </script>
  );
}
