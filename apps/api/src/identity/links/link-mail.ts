import type { AccountLinkView } from '@drvs/contracts';

export const MAIL_LANGUAGES = ['en', 'es'] as const;
export type MailLanguage = (typeof MAIL_LANGUAGES)[number];

const WORDS = {
  en: {
    greeting: 'Hello',
    invitedTo: (course: string) =>
      `You are invited to the course ${course}. If you have a DRVS account already, the link can add the course to it.`,
    invitation: {
      subject: 'Your DRVS account',
      lead: (user: string) => `The account ${user} was created for you. Choose its password here:`,
    },
    reset: {
      subject: 'Reset your DRVS password',
      lead: (user: string) => `Choose a new password for the account ${user} here:`,
    },
    end: (until: string) =>
      `The link works once, until ${until}. If you did not expect this mail, ignore it.`,
  },
  es: {
    greeting: 'Hola',
    invitedTo: (course: string) =>
      `Tiene una invitación al curso ${course}. Si ya tiene una cuenta de DRVS, el enlace puede agregarle el curso.`,
    invitation: {
      subject: 'Su cuenta de DRVS',
      lead: (user: string) => `Se creó la cuenta ${user} para usted. Elija su contraseña aquí:`,
    },
    reset: {
      subject: 'Restablezca su contraseña de DRVS',
      lead: (user: string) => `Elija una contraseña nueva para la cuenta ${user} aquí:`,
    },
    end: (until: string) =>
      `El enlace sirve una vez, hasta el ${until}. Si no esperaba este correo, ignórelo.`,
  },
};

/** Plain text, so that a name stays text. */
export function linkMail(
  { user, purpose, expiresAt, course }: AccountLinkView,
  url: string,
  displayName: string | null,
  language: MailLanguage,
): { subject: string; body: string } {
  const { greeting, end, invitedTo, [purpose]: words } = WORDS[language];
  const until = new Date(expiresAt).toLocaleString(language, { dateStyle: 'long', timeStyle: 'long' });
  const paragraphs = [
    `${greeting} ${displayName ?? user},`,
    ...(course ? [invitedTo(course)] : []),
    words.lead(user),
    url,
    end(until),
  ];
  return {
    subject: course ? `${words.subject}: ${course}` : words.subject,
    body: `${paragraphs.join('\n\n')}\n`,
  };
}
