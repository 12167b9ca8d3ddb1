/** The charts of usage. Each has its numbers beside it as text, so the drawing is hidden from screen readers. */
import type { UsageChart } from '@cluster/cluster-view'
import { Icon } from '../../ui/icon.tsx'

type ChartProps = { readonly chart: UsageChart }

/** `note` stands beside the value if nothing is reserved. */
type UsageCardProps = ChartProps & { readonly title: string; readonly minutes: number; readonly note: string }

export function UsageCard({ title, chart, minutes, note }: UsageCardProps) {
  const { text, peak, reserved, capacity, isHigh } = chart
  const facts = [reserved && `${reserved.text} reserved`, capacity && `${capacity} capacity`].filter(Boolean)
  return (
    <section className="list usage-card" aria-label={title} data-high={isHigh || undefined}>
      <div className="row">
        <h2>{title}</h2>
        {isHigh && (
          <span className="tag end" data-tone="waiting">
            <Icon name="waiting" />
            {capacity ? 'Nearly full' : 'More than reserved'}
          </span>
        )}
      </div>
      <p>
        <b>{text ?? '–'}</b>
        <span className="faint">{facts.join(' · ') || note}</span>
      </p>
      <Drawing chart={chart} />
      <div className="usage-axis">
        <span>{minutes} min ago</span>
        {peak !== undefined && peak !== '0' && <span>peak {peak}</span>}
        <span>now</span>
      </div>
    </section>
  )
}

export const Sparkline = ({ chart }: ChartProps) => (
  <span className="usage-sparkline" data-high={chart.isHigh || undefined}>
    <span className={chart.text ? undefined : 'faint'}>{chart.text ?? '–'}</span>
    <Drawing chart={chart} />
    {chart.isHigh && (
      <span role="img" aria-label={chart.capacity ? 'nearly full' : 'more than reserved'}>
        <Icon name="waiting" tone="waiting" />
      </span>
    )}
  </span>
)

/** The picture is stretched to its box, and its strokes are not. */
function Drawing({ chart: { lines, reserved } }: ChartProps) {
  const toPath = (points: UsageChart['lines'][number]): string => `M${points.map(([x, y]) => `${x} ${-y}`).join('L')}h0`
  const toArea = (points: UsageChart['lines'][number]): string => `${toPath(points)}V0H${points[0]?.[0]}z`
  const last = lines.at(-1)?.at(-1)
  return (
    <svg className="usage-drawing" viewBox="0 -1 1 1" preserveAspectRatio="none" aria-hidden="true">
      <path className="usage-area" d={lines.map(toArea).join('')} />
      {reserved && <path className="usage-reserved" d={`M0 ${-reserved.height}h1`} />}
      <path className="usage-line" d={lines.map(toPath).join('')} />
      {last && <path className="usage-now" d={toPath([last])} />}
    </svg>
  )
}
