import type { Fact } from '@cluster/cluster-view'
import { Fragment, type ReactNode } from 'react'

/** Terms and their values. `children` are more pairs of `dt` and `dd`, which come first. */
export const Facts = ({ facts, children }: { readonly facts: readonly Fact[]; readonly children?: ReactNode }) => (
  <dl className="facts">
    {children}
    {facts.map(({ term, text, tone }) => (
      <Fragment key={term}>
        <dt>{term}</dt>
        <dd data-tone={tone}>{text}</dd>
      </Fragment>
    ))}
  </dl>
)
