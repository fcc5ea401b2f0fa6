/** The warning in a terminal or an application's page before a class ends. Each stage is shown once. */
export interface ClassWarning {
  stage: 'ending' | 'ended';
  en: string;
  es: string;
}

export function classWarningOf(minutes: number | undefined): ClassWarning | undefined {
  if (minutes === undefined) return undefined;
  if (minutes === 0)
    return {
      stage: 'ended',
      en: 'the class has ended. Save your work: this DRVM will be suspended within minutes, because the cluster has no other room. Its programs continue at its next start.',
      es: 'la clase terminó. Guarde su trabajo: esta DRVM se suspenderá en unos minutos, porque no hay otro lugar en el clúster. Sus programas continúan cuando vuelva a iniciarse.',
    };
  return {
    stage: 'ending',
    en: `the class ends in ${minutes} min. Save your work: if the cluster has no other room then, this DRVM is suspended. Its programs continue at its next start.`,
    es: `la clase termina en ${minutes} min. Guarde su trabajo: si entonces no hay otro lugar en el clúster, esta DRVM se suspende. Sus programas continúan cuando vuelva a iniciarse.`,
  };
}
