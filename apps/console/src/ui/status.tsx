/** A state is always shown with a shape and a word, so that it does not depend on colour. */
import type { Notice, Status, Tone } from '@cluster/cluster-view'
import type { ReactNode } from 'react'
import { Command } from './command.tsx'
import { Icon } from './icon.tsx'

export const ToneIcon = ({ tone }: { readonly tone: Tone }) => <Icon name={tone} tone={tone} />

export const StatusTag = ({ tone, word, age }: Status & { readonly age?: string | undefined }) => (
  <span className="tag" data-tone={tone}>
    <Icon name={tone} />
    {age ? `${word}, ${age}` : word}
  </span>
)

export const StatusText = ({ tone, word, className = 'row' }: Status & { readonly className?: string }) => (
  <span className={className} data-tone={tone}>
    <ToneIcon tone={tone} />
    {word}
  </span>
)

type CalloutProps = Pick<Notice, 'tone'> & Partial<Notice> & { readonly children?: ReactNode }

/** A box for something that the reader must not miss. Its first paragraph has the colour. */
export const Callout = ({ tone, lines = [], command, lastResort, children }: CalloutProps) => (
  <div className="callout" data-tone={tone}>
    <Icon name={tone} />
    <div>
      {lines.map((line) => (
        <p key={line}>{line}</p>
      ))}
      {command && <Command text={command} />}
      {lastResort && <p>{lastResort.text}</p>}
      {lastResort?.command && <Command text={lastResort.command} />}
      {children}
    </div>
  </div>
)

export const Notices = ({ notices }: { readonly notices: readonly Notice[] }) =>
  notices.map((notice) => <Callout key={notice.lines[0]} {...notice} />)

/** The lines of an error: what is wrong, why, and the remedy. */
export const ErrorLines = ({ lines }: Pick<Notice, 'lines'>) => <Callout tone="failed" lines={lines} />
