/** The frame around every screen: navigation, and whether the data is live. */
import './shell.css'
import { type Connection, connectionWords, describeConnectionProblem, formatCount } from '@cluster/cluster-view'
import { Link, Outlet } from '@tanstack/react-router'
import { createContext, type ReactNode, use, useEffect, useState } from 'react'
import { ActionsProvider, SignedInUser } from '../actions/actions.tsx'
import { LiveContext, useView } from '../data/hooks.ts'
import { Icon } from '../ui/icon.tsx'
import { FindButton, SkipLink, ThemeChoice } from './controls.tsx'
import { ReloadOffer } from './reload-offer.tsx'

export const ToolbarContext = createContext<ReactNode>(undefined)

export function Shell() {
  const { value: connection = { kind: 'loading' } } = useView('connection', undefined)
  const { value: cluster } = useView('navigation', undefined)
  const isLive = connection.kind === 'live'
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
              <Link to="/" activeOptions={{ exact: true, includeSearch: false }}>
                <Icon name="overview" />
                Overview
              </Link>
              <Link to="/applications">
                <Icon name="application" />
                Applications<span className="end">{cluster?.applications}</span>
              </Link>
              <Link to="/units">
                <Icon name="unit" />
                Units<span className="end">{cluster && formatCount(cluster.units)}</span>
              </Link>
              <Link to="/machines">
                <Icon name="machine" />
                Machines<span className="end">{cluster && formatCount(cluster.machines)}</span>
              </Link>
              <Link to="/names">
                <Icon name="name" />
                Names
              </Link>
              <Link to="/secrets">
                <Icon name="secret" />
                Secrets
              </Link>
              <Link to="/what-if">
                <Icon name="what-if" />
                What if
              </Link>
              <Link to="/events">
                <Icon name="events" />
                Events
              </Link>
              <p>Cluster</p>
              <Link to="/reboots">
                <Icon name="reboot" />
                Reboots<span className="end">{cluster?.reboots ? formatCount(cluster.reboots) : undefined}</span>
              </Link>
              <Link to="/rebalance">
                <Icon name="balance" />
                Rebalance
              </Link>
              <Link to="/store">
                <Icon name="store" />
                Store
              </Link>
              <Link to="/access">
                <Icon name="lock" />
                Access
              </Link>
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
