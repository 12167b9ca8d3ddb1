import type { Fact } from '@cluster/cluster-view'
import type { ReactNode } from 'react'

/** Terms and their values. `children` are more rows, which come first. */
export const Facts = ({ facts, children }: { readonly facts: readonly Fact[]; readonly children?: ReactNode }) => (
  <dl className="facts">
    {children}
    {facts.map(({ term, text, tone }) => (
      <FactRow key={term} term={term} tone={tone}>
        {text}
      </FactRow>
    ))}
  </dl>
)

export const FactRow = ({ term, tone, children }: Omit<Fact, 'text'> & { readonly children: ReactNode }) => (
  <>
    <dt>{term}</dt>
    <dd data-tone={tone}>{children}</dd>
  </>
)
