// Reads tables from the clipboard's HTML, because its plain text loses the boundaries of cells.

const maxColumns = 50;

/** @type {(table: HTMLTableElement) => string} Tab-separated rows. A cell that spans rows is repeated in each. */
function tableText(table) {
  const rows = Array.from(table.rows, () => /** @type {string[]} */ ([]));
  for (const [y, row] of [...table.rows].entries()) {
    let x = 0;
    for (const cell of row.cells) {
      const text = cell.textContent.replace(/\s+/g, " ").trim(),
        quoted = text.startsWith('"') ? `"${text.replaceAll('"', '""')}"` : text;
      while (rows[y][x] !== undefined) x++;
      for (const cells of rows.slice(y, y + (cell.rowSpan || rows.length)))
        for (let n = 0; n < Math.min(cell.colSpan, maxColumns); n++) cells[x + n] = n ? "" : quoted;
    }
  }
  return `\n${table.caption?.textContent ?? ""}\n${rows.map((cells) => cells.join("\t")).join("\n")}\n\n`;
}

/** @type {(html: string) => string} Returns the text with its tables, or "" if it has none. */
export function textWithTables(html) {
  if (!/<table/i.test(html)) return "";
  // Only the structure is kept: the page's policy would report each style, even in a document that is never shown.
  const structure = html
    .replace(/<(style|script)\b.*?<\/\1>/gis, "")
    .replace(/<(\w+)\s[^<>]*>/g, (tag, name) => `<${name} ${tag.match(/(row|col)span=("\d+"|'\d+'|\d+)/gi)?.join(" ") ?? ""}>`);
  const { body } = new DOMParser().parseFromString(structure.replace(/\s+/g, " "), "text/html");
  for (const node of body.querySelectorAll("p, div, br, li, h1, h2, h3, h4, h5, h6")) {
    node.after("\n");
    if (node.closest("table")) node.before("\n");
    else if (node.tagName === "LI") node.before("\n- ");
    else if (node.tagName[0] === "H") node.before(`\n${"#".repeat(Number(node.tagName[1]))} `);
  }
  for (const table of [...body.querySelectorAll("table")].reverse()) table.replaceWith(tableText(table));
  return body.textContent.replace(/^ +/gm, "").replace(/^\n+/, "");
}
