import dynamic from 'next/dynamic';
import { type ComponentProps, type ReactNode, useState } from 'react';
import { Form } from './form';
import { useUnsavedText } from './use-unsaved-text';

const DiscardDialog = dynamic(() => import('./discard-dialog').then((loaded) => loaded.DiscardDialog), {
  ssr: false,
});

/** A form that fills a page. With unsaved text in it, leaving the page asks first. */
export function PageForm(form: ComponentProps<typeof Form>): ReactNode {
  const [leaving, setLeaving] = useState<{ go: () => void }>();
  const { fieldEvents, discard } = useUnsavedText((go = () => history.back()) => setLeaving({ go }));
  return (
    <>
      <div {...fieldEvents}>
        <Form {...form} />
      </div>
      {leaving && (
        <DiscardDialog
          onClose={() => setLeaving(undefined)}
          onDone={() => {
            discard();
            leaving.go();
          }}
        />
      )}
    </>
  );
}
