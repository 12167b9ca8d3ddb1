/** Go's `http.ServeMux` redirects a path that contains `//`, `.` or `..` to its cleaned form. So do we. */

/**
 * The path without `//`, `.` and `..`; a trailing slash stays.
 *
 * @param path decoded; begins with a slash
 */
export function cleanGoPath(path: string): string {
  const parts: string[] = []
  for (const part of path.split('/')) {
    if (part === '..') parts.pop()
    else if (part !== '' && part !== '.') parts.push(part)
  }
  const clean = `/${parts.join('/')}`
  return path.endsWith('/') && clean !== '/' ? `${clean}/` : clean
}

const htmlEscapes: Readonly<Record<string, string>> = {
  '<': '&lt;',
  '>': '&gt;',
  '&': '&amp;',
  '"': '&#34;',
  "'": '&#39;',
}

/** The page that `http.Redirect` sends with status 301. */
export const renderGoRedirect = (location: string): string =>
  `<a href="${location.replace(/[<>&"']/g, (found) => htmlEscapes[found] ?? found)}">Moved Permanently</a>.\n\n`
