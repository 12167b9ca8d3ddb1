import type { Overview } from '@cluster/cluster-view'
import { ActionButton } from '../../actions/action-button.tsx'
import { Icon } from '../../ui/icon.tsx'

export const Brake = ({ brake: { title, text, age } }: { readonly brake: NonNullable<Overview['brake']> }) => (
  <div className="callout brake" data-tone="failed">
    <Icon name="failed" />
    <div>
      <p>
        <b>{title}</b>
      </p>
      <p>{text}</p>
    </div>
    <time>{age}</time>
    <ActionButton action={{ kind: 'release-brake' }}>Release the brake</ActionButton>
  </div>
)
