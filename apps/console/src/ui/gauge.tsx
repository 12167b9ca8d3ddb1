import './gauge.css'
import type { Gauge } from '@cluster/cluster-view'
import type { CSSProperties } from 'react'
import { Icon } from './icon.tsx'

/** A bar with its numbers. After a change, the part that is added or freed stands out. */
export function GaugeBar({ gauge }: { readonly gauge: Gauge | undefined }) {
  if (gauge === undefined) return <span className="faint">–</span>
  const { title, share, shareBefore = share, text, excess } = gauge
  const style = { '--kept': Math.min(share, shareBefore), '--changed': Math.abs(share - shareBefore) } as CSSProperties
  return (
    <span className="gauge" data-tone={excess && 'waiting'} title={`${title}: ${text}${excess ? `, ${excess}` : ''}`}>
      <i style={style} data-change={share < shareBefore ? 'freed' : 'added'} />
      {excess && <Icon name="waiting" />}
      <span>{excess ?? text}</span>
    </span>
  )
}
