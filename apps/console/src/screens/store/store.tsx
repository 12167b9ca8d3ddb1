import { Headline, Page } from '../../ui/page.tsx'

export function StoreScreen() {
  return (
    <Page title="Store" command="fleetctl status">
      <Headline>Store</Headline>
    </Page>
  )
}
