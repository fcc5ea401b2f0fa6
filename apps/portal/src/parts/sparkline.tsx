import classes from './sparkline.module.css';

const WIDTH = 100;
const HEIGHT = 24;

/**
 * A curve without axes, for the recent trend; its words stand beside it.
 * @param points `[time, value]` in order, drawn between the times `from` and `to` and the values 0 and `most`
 */
export function Sparkline({
  points,
  from,
  to,
  most,
}: {
  points: readonly (readonly [number, number])[];
  from: number;
  to: number;
  most: number;
}) {
  const x = (time: number) => (((time - from) / (to - from)) * WIDTH).toFixed(1);
  const y = (value: number) => (HEIGHT * (1 - Math.min(1, value / most))).toFixed(1);
  const line = points.map(([time, value]) => `${x(time)} ${y(value)}`).join(' L ');
  const [first, last] = [points[0], points.at(-1)];
  return (
    <svg
      className={classes.sparkline}
      viewBox={`0 -1 ${WIDTH} ${HEIGHT + 2}`}
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      {first && last && (
        <>
          <path
            className={classes.area}
            d={`M ${x(first[0])} ${HEIGHT} L ${line} L ${x(last[0])} ${HEIGHT} Z`}
          />
          <path className={classes.line} d={`M ${line}`} />
        </>
      )}
    </svg>
  );
}
