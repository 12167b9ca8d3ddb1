import './log-spans.css'
import type { LogSpan } from '@cluster/cluster-view'
import { Fragment } from 'react'

/** A search for one letter in a long line must not make thousands of elements. */
const marksMax = 50

// biome-ignore-start lint/suspicious/noArrayIndexKey: the parts of a line never change
/** The text of a log line with its colours. It is only ever text: a span has no link, and no style but a name. */
export const Spans = ({ spans, grep }: { readonly spans: readonly LogSpan[]; readonly grep?: string | undefined }) =>
  spans.map(({ text, colour, weight }, at) => (
    <span key={at} data-colour={colour} data-weight={weight}>
      {grep ? highlight(text, grep) : text}
    </span>
  ))

/** Case matters only if the search has a capital, as in fleetd. */
function highlight(text: string, grep: string) {
  const pattern = new RegExp(`(${grep.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')})`, grep === grep.toLowerCase() ? 'i' : '')
  const parts = text.split(pattern)
  return [...parts.slice(0, 2 * marksMax), parts.slice(2 * marksMax).join('')].map((part, at) =>
    at % 2 === 1 && part ? <mark key={at}>{part}</mark> : <Fragment key={at}>{part}</Fragment>,
  )
}
// biome-ignore-end lint/suspicious/noArrayIndexKey: the parts of a line never change
