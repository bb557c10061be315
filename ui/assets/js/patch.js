/**
 * Applies a server's patch to a JSON value. The result shares its unchanged parts with the old value.
 * @type {(old: any, patch: any) => any}
 */
export function applyPatch(old, { value, items, fields = {}, removed = [] }) {
  if (value !== undefined) return value;
  if (items)
    return items.flatMap((/** @type {any} */ item) => (item.copy ? old.slice(...item.copy) : [applyPatch(old[item.from ?? 0], item)]));
  const changed = Object.entries(fields).map(([name, patch]) => [name, applyPatch(old[name], patch)]);
  return Object.fromEntries([...Object.entries(old).filter(([name]) => !removed.includes(name)), ...changed]);
}
