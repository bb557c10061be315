// A rented machine has one name on every page, such as "GPU 1". The server's messages give its host name.

/** @type {Record<string, string>} */
let names = {};

/** @type {(byHost?: Record<string, string>) => unknown} */
export const setMachineNames = (byHost = {}) => (names = byHost);

const mention =
  /comfyume-agent .*|\(ID [\w-]+\)|(?:(?:the )?(?:rented )?(?:GPU )?machine |GPU )?comfyume-(?:gpu|replica)-([0-9a-f]{8})(?:-\w+)*(?:\/\d+)?/gi;

/**
 * Replaces host names, except in a command. A message that sends the reader to the provider's console keeps the ID too.
 * @type {(text: string, advice?: string) => string}
 */
export const named = (text, advice = "") =>
  text.replace(mention, (found, digits) => {
    const host = `comfyume-gpu-${digits}`;
    if (!names[host]) return found;
    const [name, id] = found.endsWith("-os") ? [`${names[host]}'s disk`, `${host}-os`] : [names[host], host];
    return (text + advice).includes("console") ? `${name} (ID ${id})` : name;
  });

const messageKeys = new Set(["summary", "short", "advice", "words", "detail", "reason", "warning"]);

/**
 * Applies `named` to the messages in the server's data, in place. IDs and technical details are left alone.
 * @type {(data: any) => any}
 */
export function nameMachines(data) {
  for (const key in data) {
    const value = data[key];
    if (typeof value === "object") nameMachines(value);
    else if (messageKeys.has(key) && String(value).includes("comfyume-")) data[key] = named(value, key === "summary" ? data.advice : "");
  }
  return data;
}
