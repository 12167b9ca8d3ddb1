import { Headline, Page } from '../../ui/page.tsx'

export function MachinesScreen() {
  return (
    <Page title="Machines" command="fleetctl status">
      <Headline>Machines</Headline>
    </Page>
  )
}
