import type { MachineActions } from '@cluster/cluster-view'
import { ActionButton } from '../../actions/action-button.tsx'

/** Cordon, uncordon, reboot and drain, as far as they apply. */
export const MachineActionButtons = ({
  actions: { cordon, uncordon, drain, reboot, 'cancel-reboot': cancelReboot },
}: {
  readonly actions: MachineActions
}) => (
  <>
    {cordon && <ActionButton action={cordon}>Cordon</ActionButton>}
    {uncordon && <ActionButton action={uncordon}>Uncordon</ActionButton>}
    {reboot && <ActionButton action={reboot}>Reboot</ActionButton>}
    {cancelReboot && <ActionButton action={cancelReboot}>Cancel the reboot</ActionButton>}
    {drain && (
      <ActionButton action={drain} variant="primary">
        Drain
      </ActionButton>
    )}
  </>
)
