/** The parts of a prediction, which the What if screen and the confirmation of an action share. */
import './prediction.css'
import { formatCount, type PredictionView, shortUnitName } from '@cluster/cluster-view'
import { Link } from '@tanstack/react-router'
import type { ReactNode } from 'react'
import { Icon } from '../ui/icon.tsx'
import { SectionHead } from '../ui/page.tsx'
import { ToneIcon } from '../ui/status.tsx'

export const Effects = ({ effects }: Pick<PredictionView, 'effects'>) =>
  effects.length > 0 && (
    <ul className="effects">
      {effects.map(({ tone, text }) => (
        <li key={text} data-tone={tone}>
          {tone !== 'idle' && <ToneIcon tone={tone} />}
          {text}
        </li>
      ))}
    </ul>
  )

/** A link in a dialog would change the screen behind it. */
type Linking = { readonly hasLinks: boolean }

const UnitName = ({ name, hasLinks }: Linking & { readonly name: string }) =>
  hasLinks ? (
    <Link to="/units/$name" params={{ name }} className="predicted-unit truncate">
      {shortUnitName(name)}
    </Link>
  ) : (
    <span className="predicted-unit truncate">{shortUnitName(name)}</span>
  )

/** Says how many entries a bounded list leaves out. */
export const More = ({ of: { count, items } }: { readonly of: { count: number; items: readonly unknown[] } }) =>
  count > items.length && <p className="note">and {formatCount(count - items.length)} more</p>

type UnplacedProps = Pick<PredictionView, 'unplaced'> & Linking & { readonly remediesOf?: (unit: string) => ReactNode }

export const Unplaced = ({ unplaced, hasLinks, remediesOf }: UnplacedProps) =>
  unplaced.count > 0 && (
    <>
      <SectionHead
        title={unplaced.items.every(({ stays }) => stays) ? 'No other machine' : 'No machine'}
        detail={formatCount(unplaced.count)}
      />
      <ul className="list unplaced">
        {unplaced.items.map(({ unit, reasons }) => (
          <li key={unit}>
            <ToneIcon tone="waiting" />
            <div>
              <UnitName name={unit} hasLinks={hasLinks} />
              {reasons.map(({ text, line }) => (
                <p key={`${text} ${line}`}>
                  {text}
                  {line && <code>{line}</code>}
                </p>
              ))}
              {remediesOf?.(unit)}
            </div>
          </li>
        ))}
      </ul>
      <More of={unplaced} />
    </>
  )

export const Moves = ({ moves, hasLinks }: Pick<PredictionView, 'moves'> & Linking) =>
  moves.count > 0 && (
    <>
      <SectionHead
        title={moves.items.every(({ isHeld }) => isHeld) ? 'Moves that would wait' : 'Moves'}
        detail={formatCount(moves.count)}
      />
      <ul className="moves">
        {moves.items.map(({ unit, fromLabel, toLabel, isHeld }) => (
          <li key={unit} className="row">
            <UnitName name={unit} hasLinks={hasLinks} />
            <span className="faint end truncate">{fromLabel ?? 'no machine'}</span>
            <span role="img" aria-label={isHeld ? 'later to' : 'to'} className="row faint">
              <Icon name="arrow" />
            </span>
            <span className="truncate" data-tone={isHeld ? 'waiting' : 'progress'}>
              {toLabel}
            </span>
          </li>
        ))}
      </ul>
      <More of={moves} />
    </>
  )
