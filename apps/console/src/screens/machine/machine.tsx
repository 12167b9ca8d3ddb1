import { Headline, Page } from '../../ui/page.tsx'

export function MachineScreen() {
  return (
    <Page title="Machine" command="fleetctl status">
      <Headline>Machine</Headline>
    </Page>
  )
}
