import type { ExpiryNoticeView } from '@drvs/contracts';

/** The end of a class is too near, and too frequent, for a mail. */
export type MailedKind = Exclude<ExpiryNoticeView['kind'], 'class'>;
type MailedNotice = ExpiryNoticeView & { kind: MailedKind };
type Sentences = Record<MailedKind, (name: string, at: string) => string>;

interface Words {
  greeting: string;
  drvm: Sentences;
  course: Sentences;
  /** What to do about a DRVM's notice. */
  advice: Record<MailedKind, string>;
  courseAdvice: Record<MailedKind, string>;
}

const WORDS: Record<'en' | 'es', Words> = {
  en: {
    greeting: 'Hello',
    drvm: {
      ending: (name, at) => `The lease of ${name} ends on ${at}.`,
      ended: (name, at) => `The lease of ${name} has ended, and the DRVM will be deleted on ${at}.`,
      deleted: (name, at) => `${name} has been deleted. You can download its files until ${at}.`,
    },
    course: {
      ending: (name, at) => `The DRVMs of the course ${name} stop on ${at}.`,
      ended: (name, at) => `DRVMs of the course ${name} have stopped, and will be deleted on ${at}.`,
      deleted: (name, at) =>
        `DRVMs of the course ${name} have been deleted. Their owners can download the files until ${at}.`,
    },
    advice: {
      ending:
        'At its end, a DRVM stops, and it is deleted later. Copy the files that you need, or have an administrator of the department extend the lease.',
      ended:
        'Until then, an administrator of the department can extend the lease. DRVS makes a backup before the deletion, and you will get a mail about how to download it.',
      deleted: 'Sign in to the portal and choose Download files, or run `drvs backup download NAME`.',
    },
    courseAdvice: {
      ending: 'To give the course more time, run `drvs course extend NAME --until DATE`.',
      ended: 'Collect the work that you need before then, or run `drvs course extend NAME --until DATE`.',
      deleted: 'An administrator of the department can restore them.',
    },
  },
  es: {
    greeting: 'Hola',
    drvm: {
      ending: (name, at) => `El plazo de ${name} termina el ${at}.`,
      ended: (name, at) => `El plazo de ${name} terminó, y la DRVM se eliminará el ${at}.`,
      deleted: (name, at) => `Se eliminó ${name}. Puede descargar sus archivos hasta el ${at}.`,
    },
    course: {
      ending: (name, at) => `Las DRVM del curso ${name} se detienen el ${at}.`,
      ended: (name, at) => `Se detuvieron DRVM del curso ${name}, y se eliminarán el ${at}.`,
      deleted: (name, at) =>
        `Se eliminaron DRVM del curso ${name}. Sus propietarios pueden descargar los archivos hasta el ${at}.`,
    },
    advice: {
      ending:
        'Al terminar su plazo, una DRVM se detiene, y más tarde se elimina. Copie los archivos que necesite, o pida a un administrador del departamento que extienda el plazo.',
      ended:
        'Hasta entonces, un administrador del departamento puede extender el plazo. DRVS hace un respaldo antes de eliminarla, y usted recibirá un correo sobre cómo descargarlo.',
      deleted: 'Ingrese al portal y elija Descargar archivos, o ejecute `drvs backup download NOMBRE`.',
    },
    courseAdvice: {
      ending: 'Para darle más tiempo al curso, ejecute `drvs course extend NOMBRE --until FECHA`.',
      ended: 'Recoja antes los trabajos que necesite, o ejecute `drvs course extend NOMBRE --until FECHA`.',
      deleted: 'Un administrador del departamento puede restaurarlas.',
    },
  },
};

/** Plain text in English and then in Spanish, because an account has no language. Times are in the API's zone. */
export function leaseMail(
  name: string,
  notices: readonly MailedNotice[],
  portalUrl: string | null,
): { subject: string; body: string } {
  const sentenceOf = (language: keyof typeof WORDS, { kind, drvm, course, at }: MailedNotice): string =>
    WORDS[language][drvm === null ? 'course' : 'drvm'][kind](
      drvm ?? course!,
      new Date(at).toLocaleString(language, { dateStyle: 'long', timeStyle: 'long', hourCycle: 'h23' }),
    );
  const textIn = (language: keyof typeof WORDS): string => {
    const { greeting, advice, courseAdvice } = WORDS[language];
    const groups = Map.groupBy(notices, ({ kind, drvm }) => (drvm === null ? courseAdvice : advice)[kind]);
    const paragraphs = [...groups].map(([todo, group]) =>
      [...group.map((notice) => sentenceOf(language, notice)), todo].join('\n'),
    );
    return [`${greeting} ${name},`, ...paragraphs, ...(portalUrl ? [portalUrl] : [])].join('\n\n');
  };
  const more = notices.length > 1 ? ` (+${notices.length - 1})` : '';
  return {
    subject: `[DRVS] ${sentenceOf('en', notices[0]!)}${more}`,
    body: `${textIn('en')}\n\n---\n\n${textIn('es')}\n`,
  };
}
