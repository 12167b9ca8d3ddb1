/** The frame around every screen: navigation, and whether the data is live. */
import './shell.css'
import { type Connection, connectionWords, describeConnectionProblem, formatCount } from '@cluster/cluster-view'
import { Link, Outlet } from '@tanstack/react-router'
import { createContext, Fragment, type ReactNode, use, useEffect, useState } from 'react'
import { ActionsProvider, SignedInUser } from '../actions/actions.tsx'
import { LiveContext, useView } from '../data/hooks.ts'
import { Icon } from '../ui/icon.tsx'
import { FindButton, SkipLink, ThemeChoice } from './controls.tsx'
import { ReloadOffer } from './reload-offer.tsx'
import { screens } from './screens.ts'

export const ToolbarContext = createContext<ReactNode>(undefined)

export function Shell() {
  const { value: connection = { kind: 'loading' } } = useView('connection', undefined)
  const { value: cluster } = useView('navigation', undefined)
  const isLive = connection.kind === 'live'
  const counts: Readonly<Record<string, number | undefined>> = {
    '/applications': cluster?.applications,
    '/units': cluster?.units,
    '/machines': cluster?.machines,
    '/reboots': cluster?.reboots || undefined,
  }
  return (
    <LiveContext value={isLive}>
      <ActionsProvider>
        <div className="shell" data-connection={connection.kind}>
          <SkipLink />
          {use(ToolbarContext)}
          <nav className="nav" aria-label="Screens">
            <div className="nav-cluster">
              <i>
                <Icon name="logo" />
              </i>
              <span className="truncate">{cluster?.name}</span>
            </div>
            <FindButton />
            <div className="nav-links">
              {screens.map(([to, title, icon]) => (
                <Fragment key={to}>
                  {to === '/reboots' && <p>Cluster</p>}
                  <Link to={to} activeOptions={{ exact: to === '/', includeSearch: false }}>
                    <Icon name={icon} />
                    {title}
                    {counts[to] !== undefined && <span className="end">{formatCount(counts[to])}</span>}
                  </Link>
                </Fragment>
              ))}
            </div>
            <div className="nav-footer">
              <div>
                <span className="nav-live" />
                {connectionWords[connection.kind]}
                {isLive && cluster?.servedBy && <span className="end truncate">through {cluster.servedBy}</span>}
              </div>
              <SignedInUser />
              <ThemeChoice />
            </div>
          </nav>
          <main className="frame">
            <ReloadOffer version={cluster?.version} />
            {'lines' in connection && <ConnectionBanner connection={connection} />}
            <Outlet />
          </main>
        </div>
      </ActionsProvider>
    </LiveContext>
  )
}

function ConnectionBanner({ connection }: { readonly connection: Extract<Connection, { lines: unknown }> }) {
  const [nowMs, setNowMs] = useState(Date.now)
  useEffect(() => {
    const timer = setInterval(() => setNowMs(Date.now()), 1000)
    return () => clearInterval(timer)
  }, [])
  const { title, staleness, detail } = describeConnectionProblem(connection, nowMs)
  return (
    <div className="banner">
      <Icon name="waiting" />
      <div>
        <b role="alert">{title}</b> {staleness}
        {detail && <p>{detail}</p>}
      </div>
    </div>
  )
}
