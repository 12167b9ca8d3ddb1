/** Where the focus goes when the screen changes, or when the focused control leaves the page. */

/** Focuses the part of the screen that scrolls, so that the arrow keys scroll it and Tab goes on from its top. */
export function focusScreen(): void {
  const screen = document.querySelector<HTMLElement>('.page-main') ?? document.querySelector('main')
  screen?.setAttribute('tabindex', '-1')
  screen?.focus({ preventScroll: true })
}

/**
 * Moves the focus to the nearest remaining ancestor when the focused control is removed, as Stop is once the unit has
 * stopped. A neighbouring button would be wrong: a second Enter would press it.
 *
 * @returns a function that stops this
 */
export function recoverLostFocus(): () => void {
  /** The last focused element outside of dialogs and menus, and then its ancestors. */
  let path: readonly HTMLElement[] = []
  const recover = (): void => {
    if (document.activeElement !== document.body) return
    const nearest = path.find(({ isConnected }) => isConnected)
    if (nearest === undefined || nearest.contains(document.querySelector('main'))) focusScreen()
    else focusTemporarily(nearest)
  }
  let focused: Element | undefined
  // Browsers send no event when they remove the focus. A closing dialog restores it first, in the same frame.
  const observer = new MutationObserver(() => focused?.isConnected === false && requestAnimationFrame(recover))
  const onFocus = ({ target }: FocusEvent): void => {
    if (!(target instanceof HTMLElement)) return
    focused = target
    const ancestry = ancestryOf(target)
    if (target.closest('[role$=dialog], [role=menu]') === null) path = ancestry
    observer.disconnect()
    for (const ancestor of ancestry.slice(1)) observer.observe(ancestor, { childList: true })
  }
  addEventListener('focusin', onFocus)
  return () => {
    removeEventListener('focusin', onFocus)
    observer.disconnect()
  }
}

const ancestryOf = (element: HTMLElement | null): readonly HTMLElement[] =>
  element === null ? [] : [element, ...ancestryOf(element.parentElement)]

function focusTemporarily(element: HTMLElement): void {
  if (element.tabIndex < 0 && !element.hasAttribute('tabindex')) {
    element.tabIndex = -1
    const restore = (): void => {
      // When the user changes to another window, the element is blurred but stays the active one.
      if (document.activeElement === element) return
      element.removeAttribute('tabindex')
      element.removeEventListener('blur', restore)
    }
    element.addEventListener('blur', restore)
  }
  element.focus({ preventScroll: true })
}
