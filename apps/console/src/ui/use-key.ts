import { useEffect, useEffectEvent } from 'react'

/** Whether a key press is a shortcut: it has no modifier but Shift, and is not typed into a field, dialog or menu. */
export const isShortcut = (event: KeyboardEvent): boolean =>
  !(event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented) &&
  !(
    event.target instanceof Element &&
    event.target.closest(
      'input:not([type=checkbox]), textarea, select, [contenteditable], [role$=dialog], [role=menu], [role=listbox]',
    )
  )

/** Binds a key of the whole page while the component is mounted. */
export function useKey(key: string, onPress: () => void): void {
  const onKeyDown = useEffectEvent((event: KeyboardEvent) => {
    if (event.key !== key || !isShortcut(event)) return
    event.preventDefault()
    onPress()
  })
  useEffect(() => {
    addEventListener('keydown', onKeyDown)
    return () => removeEventListener('keydown', onKeyDown)
  }, [])
}
