/** A state is always shown with a shape and a word, so that it does not depend on colour. */
import type { Status, Tone } from '@cluster/cluster-view'
import type { ReactNode } from 'react'
import { Icon } from './icon.tsx'

export const ToneIcon = ({ tone }: { readonly tone: Tone }) => <Icon name={tone} tone={tone} />

export const StatusTag = ({ tone, word, age }: Status & { readonly age?: string | undefined }) => (
  <span className="tag" data-tone={tone}>
    <Icon name={tone} />
    {age ? `${word}, ${age}` : word}
  </span>
)

/** A box for something that the reader must not miss. Its children are paragraphs, of which the first has the colour. */
export const Callout = ({ tone, children }: { readonly tone: Tone; readonly children: ReactNode }) => (
  <div className="callout" data-tone={tone}>
    <Icon name={tone} />
    <div>{children}</div>
  </div>
)

/** The lines of an error: what is wrong, why, and the remedy. */
export const ErrorLines = ({ lines }: { readonly lines: readonly string[] }) => (
  <Callout tone="failed">
    {lines.map((line) => (
      <p key={line}>{line}</p>
    ))}
  </Callout>
)
