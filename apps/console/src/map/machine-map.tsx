/** Draws the value of `drawMachineMap`: cards with named units, or one square for each machine. */
import './map.css'
import type { MachineMap as MachineMapValue, MapCard, MapGroup, MapUnit } from '@cluster/cluster-view'
import { Link } from '@tanstack/react-router'
import { type CSSProperties, memo } from 'react'
import { Icon } from '../ui/icon.tsx'
import { LongName } from '../ui/long-name.tsx'
import { MachineLink, UnitLink } from '../ui/row-links.tsx'
import { Segmented } from '../ui/segmented.tsx'
import { MarkIcon, Squares } from './squares.tsx'

export function MachineMap({ map }: { readonly map: MachineMapValue }) {
  const count = map.groups.reduce((sum, { machines }) => sum + machines.length, 0)
  return (
    <div className="map" data-prediction={map.isPrediction || undefined}>
      {map.kind === 'cards' ? (
        <Cards groups={map.groups} />
      ) : (
        <>
          <div className="map-panels">
            {map.groups.map((group) => (
              <div key={group.title} className="map-card">
                <div className="map-card-head">
                  <Link to="/machines" search={{ q: group.filter }} className="truncate">
                    {group.title || 'All machines'}
                  </Link>
                  <span className="map-badge end">{group.detail}</span>
                </div>
                <Squares group={group} pitchMin={count > 300 ? 15 : 24} />
              </div>
            ))}
          </div>
          <p className="map-legend">
            {map.legend.map(({ mark, word }) => (
              <span key={mark}>
                <MarkIcon mark={mark} />
                {word}
              </span>
            ))}
            <Link to="/machines" className="link end">
              Show as a list
            </Link>
          </p>
        </>
      )}
      {map.note && <p className="note">{map.note}</p>}
    </div>
  )
}

type GroupByProps = { readonly map: MachineMapValue; readonly onChange: (key: string) => void }

/** Chooses the metadata key by which the map is grouped. */
export const GroupBy = ({ map: { keys, key }, onChange }: GroupByProps) =>
  keys.length > 1 && (
    <>
      <span className="faint map-group-by">Group by</span>
      <Segmented label="Group by" options={keys.map((each) => [each, each])} value={key} onChange={onChange} />
    </>
  )

function Cards({ groups }: { readonly groups: readonly MapGroup<MapCard>[] }) {
  const sizes = groups.map(({ machines }) => machines.length)
  const rows = Math.max(...sizes)
  // A few groups of similar size stand side by side. Otherwise each group is a band of its own.
  const hasColumns = groups.length > 1 && groups.length <= 4 && rows <= 2 * Math.min(...sizes) + 1
  const style = { '--columns': groups.length, '--rows': rows + 1 } as CSSProperties
  return (
    <div className={hasColumns ? 'map-groups map-columns' : 'map-groups'} style={style}>
      {groups.map(({ title, detail, machines }) => (
        <div key={title} className="map-group">
          {title && (
            <p className="map-title">
              <b className="truncate">{title}</b>
              {detail}
            </p>
          )}
          {machines.map((card) => (
            <Card key={card.id} card={card} />
          ))}
        </div>
      ))}
    </div>
  )
}

function Card({ card: { id, label, mark, isNew, badge, metadata, units, omitted } }: { readonly card: MapCard }) {
  return (
    <article className="map-card" data-mark={isNew ? 'gains' : mark} aria-label={label}>
      <div className="map-card-head">
        {isNew ? (
          <b className="truncate">{label}</b>
        ) : (
          <MachineLink id={id} className="truncate map-card-link">
            {label}
          </MachineLink>
        )}
        {badge && (
          <span className="map-badge end" data-tone={badge.tone}>
            {badge.icon !== 'none' && <Icon name={badge.icon === 'tone' ? badge.tone : badge.icon} />}
            {badge.word}
          </span>
        )}
      </div>
      <p className="truncate">{metadata}</p>
      <div className="chips">
        {units.map((unit) => (
          <UnitChip key={unit.name} {...unit} />
        ))}
        {omitted > 0 && <span className="map-more">and {omitted} more</span>}
        {units.length === 0 && <span className="map-more">No units</span>}
      </div>
    </article>
  )
}

/** Memoized, because a map has hundreds of these links and a change concerns few of them. */
const UnitChip = memo(({ name, text, tone, word, change, to }: MapUnit) => {
  const description = `${text}${to === undefined ? '' : ` → ${to}`}: ${word}`
  return (
    <UnitLink
      name={name}
      className="chip"
      data-tone={tone}
      data-change={change}
      title={description}
      aria-label={description}
    >
      {tone !== 'ok' && <Icon name={change === 'arrives' ? 'plus' : tone} />}
      <LongName name={text} />
      {to !== undefined && <span> → {to}</span>}
    </UnitLink>
  )
})
