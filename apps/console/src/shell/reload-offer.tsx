/** After an upgrade of fleetd, the files of this page are gone and its rules may be out of date. */
import type { ErrorComponentProps } from '@tanstack/react-router'
import { useEffect, useState } from 'react'
import { Icon } from '../ui/icon.tsx'
import { Headline, Page } from '../ui/page.tsx'

/** A banner that offers to reload, once fleetd has another version than at first, or a file could not be loaded. */
export function ReloadOffer({ version }: { readonly version: string | undefined }) {
  const [first, setFirst] = useState(version)
  if (first === undefined && version !== undefined) setFirst(version)
  const [hasFailed, setHasFailed] = useState(false)
  useEffect(() => {
    const note = (event: VitePreloadErrorEvent): void => {
      // The router reloads the page without asking if it recognises the browser's message. While fleetd is down, that
      // would replace the last picture by an error page.
      event.payload.message = 'fleetd may have been upgraded, or may be down.'
      setHasFailed(true)
    }
    addEventListener('vite:preloadError', note)
    return () => removeEventListener('vite:preloadError', note)
  }, [])
  const isUpgraded = first !== undefined && version !== undefined && version !== first
  if (!isUpgraded && !hasFailed) return null
  return (
    <div className="reload-offer" data-tone="progress">
      <Icon name="progress" />
      <p>
        <b role="alert">
          {isUpgraded
            ? `fleetd is now version ${version}, and this page is of ${first}.`
            : 'A part of the console could not be loaded.'}
        </b>{' '}
        Drafts in the editor are kept.
      </p>
      <ReloadButton />
    </div>
  )
}

/** Takes the place of a screen that could not be loaded, or has crashed. */
export const ScreenError = ({ error }: ErrorComponentProps) => (
  <Page title="Error" command="fleetctl status">
    <Headline detail={error instanceof Error ? error.message : String(error)}>This screen cannot be shown</Headline>
    <div>
      <ReloadButton />
    </div>
  </Page>
)

const ReloadButton = () => (
  <button type="button" className="button end" onClick={() => location.reload()}>
    Reload
  </button>
)
