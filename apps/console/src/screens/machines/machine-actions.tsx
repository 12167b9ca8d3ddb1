import type { MachineActions } from '@cluster/cluster-view'
import { ActionButton } from '../../actions/action-button.tsx'

/** Cordon, uncordon and drain, as far as they apply. */
export const MachineActionButtons = ({
  actions: { cordon, uncordon, drain },
}: {
  readonly actions: MachineActions
}) => (
  <>
    {cordon && <ActionButton action={cordon}>Cordon</ActionButton>}
    {uncordon && <ActionButton action={uncordon}>Uncordon</ActionButton>}
    {drain && (
      <ActionButton action={drain} variant="primary">
        Drain
      </ActionButton>
    )}
  </>
)
