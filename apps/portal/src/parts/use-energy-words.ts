import { useFormatter } from 'next-intl';

const WH_PER_KWH = 1_000;

/** Power and energy as a person reads them; less than what two digits show is shown in Wh. */
export function useEnergyWords() {
  const format = useFormatter();
  const number = (value: number, digits: number) =>
    format.number(value, { minimumFractionDigits: digits, maximumFractionDigits: digits });
  return {
    watts: (value: number): string => `${number(value, 1)} W`,
    kWh: (value: number): string =>
      value !== 0 && Math.abs(value) < 0.01
        ? `${number(value * WH_PER_KWH, 2)} Wh`
        : `${number(value, 2)} kWh`,
  };
}
