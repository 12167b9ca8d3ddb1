import { Headline, Page } from '../../ui/page.tsx'

export function EventsScreen() {
  return (
    <Page title="Events" command="fleetctl status">
      <Headline>Events</Headline>
    </Page>
  )
}
