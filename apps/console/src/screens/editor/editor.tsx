import { Headline, Page } from '../../ui/page.tsx'

export function EditorScreen() {
  return (
    <Page title="Editor" command="fleetctl status">
      <Headline>Editor</Headline>
    </Page>
  )
}
