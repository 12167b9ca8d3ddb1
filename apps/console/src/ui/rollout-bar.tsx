import './rollout-bar.css'
import type { RolloutProgress } from '@cluster/cluster-view'

const stages = ['done', 'progress', 'waiting', 'failed', 'pending'] as const
/** Up to this many instances have a segment each. */
const segmentsMax = 16

/** The instances of a rollout by stage. Decorative: the text beside it has the numbers. */
export function RolloutBar({ progress }: { readonly progress: RolloutProgress }) {
  const isSmall = stages.reduce((sum, stage) => sum + progress[stage], 0) <= segmentsMax
  const segments = stages.flatMap((stage) =>
    Array.from({ length: isSmall ? progress[stage] : Math.min(1, progress[stage]) }, (_, at) => ({ stage, at })),
  )
  return (
    <span className="rollout-bar" data-under-way={progress.isUnderWay || undefined} aria-hidden="true">
      {segments.map(({ stage, at }) => (
        <i key={`${stage} ${at}`} data-stage={stage} style={{ flexGrow: isSmall ? 1 : progress[stage] }} />
      ))}
    </span>
  )
}
