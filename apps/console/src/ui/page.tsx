/** The layout that all screens share. */
import { type CSSProperties, type ReactNode, useEffect } from 'react'
import { useView } from '../data/hooks.ts'
import { Command } from './command.tsx'
import { Icon } from './icon.tsx'
import { ErrorLines } from './status.tsx'

type PageProps = {
  readonly title: string
  /** A link to the list that this screen belongs to. */
  readonly parent?: ReactNode
  /** Buttons at the end of the title bar. */
  readonly actions?: ReactNode
  /** The `fleetctl` command that shows the same. */
  readonly command: string | undefined
  readonly aside?: ReactNode
  /** In pixels. A screen that gives it keeps this room free while it loads. */
  readonly asideWidth?: number | undefined
  /** The error of the screen's main view. */
  readonly error?: readonly string[] | undefined
  /** While there are no children and no error, the page shows that it is loading. */
  readonly children?: ReactNode
}

export function Page({ title, parent, actions, command, aside, asideWidth, error, children }: PageProps) {
  useEffect(() => {
    document.title = `${title} · Console`
  }, [title])
  const hasAside = Boolean(aside) || (!children && !error && asideWidth !== undefined)
  const commandLine = command !== undefined && (
    <div className="page-command">
      <Command text={command} />
    </div>
  )
  return (
    <div className="page" style={{ '--aside': asideWidth && `${asideWidth}px` } as CSSProperties}>
      <div className="page-bar">
        {parent}
        {parent && <Icon name="right" />}
        <span className="truncate">{title}</span>
        <div className="row end">{actions}</div>
      </div>
      <div className="page-main">
        {error && !children && <Headline>This screen cannot be shown</Headline>}
        {error && (
          <div className="headline">
            <ErrorLines lines={error} />
          </div>
        )}
        {children || error ? children : <Skeleton />}
        {!hasAside && commandLine}
      </div>
      {hasAside && (
        <section className="page-aside" aria-label="Details">
          {aside}
          {commandLine}
        </section>
      )}
    </div>
  )
}

type HeadlineProps = { readonly children: ReactNode; readonly tag?: ReactNode; readonly detail?: ReactNode }

/** The sentence that answers a screen's question. It is the only live region, so that a screen reader is not flooded. */
export const Headline = ({ children, tag, detail }: HeadlineProps) => (
  <div className="headline">
    <div>
      <h1 aria-live="polite">{children}</h1>
      {tag}
    </div>
    {detail && <p>{detail}</p>}
  </div>
)

type SectionHeadProps = { readonly title: string; readonly detail?: ReactNode; readonly children?: ReactNode }

/** The heading of a part of a screen. Its children go to the end of the line. */
export const SectionHead = ({ title, detail, children }: SectionHeadProps) => (
  <div className="head">
    <h2>{title}</h2>
    {detail !== undefined && <span className="faint">{detail}</span>}
    {children && <div className="row end">{children}</div>}
  </div>
)

type EmptyProps = { readonly title: string; readonly text?: ReactNode; readonly command?: string | undefined }

/** What a list shows when it has nothing: the reason, and the command that adds the first entry. */
export const Empty = ({ title, text, command }: EmptyProps) => (
  <div className="empty">
    <b>{title}</b>
    {text && <p>{text}</p>}
    {command !== undefined && <Command text={command} />}
  </div>
)

/** Stands in for data that has not arrived. While the connection has a problem, it does not pretend to be loading. */
export function Skeleton() {
  const { value: connection } = useView('connection', undefined)
  if (connection !== undefined && 'lines' in connection)
    return <Empty title="Waiting for data" text="This fills in as soon as the data arrives." />
  return (
    <div className="skeleton" role="progressbar" aria-label="Loading">
      <i />
      <i />
      <i />
      <i />
      <i />
    </div>
  )
}
