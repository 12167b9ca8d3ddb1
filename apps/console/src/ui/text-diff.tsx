import './text-diff.css'
import type { TextDiff as Diff } from '@cluster/cluster-view'

const tags = { added: 'ins', removed: 'del', same: 'span' } as const
const signs = { added: '+', removed: '−', same: '' } as const

/** The changed lines of one file, under its name. */
export const TextDiff = ({ title, diff }: { readonly title: string; readonly diff: Diff }) => (
  <figure className="diff">
    <figcaption>
      <span className="truncate">{title}</span>
      <span className="end" />
      {diff.added > 0 && <span className="diff-added">+{diff.added}</span>}
      {diff.removed > 0 && <span className="diff-removed">−{diff.removed}</span>}
    </figcaption>
    {diff.lines.map((line, at) => {
      const key = `${line.kind} ${at}`
      if (line.kind === 'gap') return <hr key={key} />
      const Tag = tags[line.kind]
      return (
        <code key={key} data-change={line.kind} data-line={line.after ?? line.before} data-sign={signs[line.kind]}>
          <Tag>{line.text}</Tag>
        </code>
      )
    })}
    {diff.note && <p>{diff.note}</p>}
  </figure>
)
