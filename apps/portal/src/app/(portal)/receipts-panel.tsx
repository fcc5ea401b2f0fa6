'use client';
import { Anchor, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import type { ReceiptsQuery } from '@/gen/graphql';
import { BASE_PATH } from '@/graphql/addresses';
import { Section } from '@/parts/section';
import { Note } from '@/parts/small';
import { Table } from '@/parts/table';
import { useMoment } from '@/parts/use-moment';
import { Collection } from './courses/[course]/members-panel';
import { contentOf } from './drvms/[name]/files/file-requests';

/** What was collected from a student at each deadline, and what the teacher has returned. */
export default function ReceiptsPanel({ receipts }: Pick<ReceiptsQuery, 'receipts'>): ReactNode {
  const tFeedback = useTranslations('courses.feedback');
  const t = useTranslations('home.receipts');
  const moment = useMoment();
  return (
    <Section title={t('title')}>
      <Table heads={[t('assignment'), t('receipt'), t('feedback')]}>
        {receipts.map(({ course, assignment, assignmentId, drvmId, copy, feedback }) => (
          <tr key={`${course}/${assignment}`}>
            <th scope="row">
              {assignment}
              <Note>{course}</Note>
            </th>
            <td>{copy ? <Collection {...copy} /> : '–'}</td>
            <td>
              {!feedback ? (
                '–'
              ) : (
                <>
                  {feedback.mark && <Text fw={600}>{tFeedback('mark', feedback.mark)}</Text>}
                  <Text size="sm" maw={560} style={{ whiteSpace: 'pre-wrap', overflowWrap: 'anywhere' }}>
                    {feedback.comment}
                  </Text>
                  {drvmId &&
                    feedback.files.map((path) => (
                      <Anchor
                        key={path}
                        href={contentOf(drvmId, `${feedback.folder}/${path}`)}
                        download
                        size="sm"
                        mr="xs"
                      >
                        {path}
                      </Anchor>
                    ))}
                  {feedback.attachments.length > 0 && (
                    <Anchor
                      href={`${BASE_PATH}/api/v1/receipts/${assignmentId}/attachments`}
                      download
                      size="sm"
                    >
                      {t('attachments', { names: feedback.attachments.join(', ') })}
                    </Anchor>
                  )}
                  <Note>
                    {feedback.by} · {moment(feedback.at)}
                  </Note>
                </>
              )}
            </td>
          </tr>
        ))}
      </Table>
    </Section>
  );
}
