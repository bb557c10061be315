// Reads tables from the clipboard's HTML, because its plain text loses the boundaries of cells.

const maxColumns = 50;

/** @type {(table: HTMLTableElement) => string} Tab-separated rows. A cell that spans shots is repeated in each. */
function tableText(table) {
  const rows = Array.from(table.rows, () => /** @type {string[]} */ ([]));
  for (const [y, row] of [...table.rows].entries()) {
    let x = 0;
    for (const cell of row.cells) {
      const text = cell.textContent.replace(/\s+/g, " ").trim();
      while (rows[y][x] !== undefined) x++;
      for (const cells of rows.slice(y, y + (cell.rowSpan || rows.length)))
        for (let n = 0; n < Math.min(cell.colSpan, maxColumns); n++) cells[x + n] = n ? "" : text;
    }
  }
  const quote = (/** @type {string} */ text) => (text.startsWith('"') ? `"${text.replaceAll('"', '""')}"` : text),
    lines = joinSplitRows(rows, table).map((cells) => cells.map(quote).join("\t"));
  return `\n${table.caption?.textContent ?? ""}\n${lines.join("\n")}\n\n`;
}

/**
 * Joins a row to the one above if they share their number and description, and it has no number of its own.
 * @type {(rows: string[][], table: HTMLTableElement) => string[][]}
 */
function joinSplitRows(rows, table) {
  const joined = [],
    isNumber = (/** @type {string} */ text) => /^(shot )?(\d[\d.]*[a-z]?|[a-z])$/i.test(text),
    column = rows
      .map((cells) => cells.findLastIndex((text) => /^(shot )?(prompt|description|action|visuals?|video)$/i.test(text)))
      .find((x) => x >= 0);
  for (const [y, cells] of rows.entries()) {
    const own = Array.from(table.rows[y].cells, (cell) => cell.textContent.replace(/\s+/g, " ").trim()),
      above = joined.at(-1);
    if (!cells.some(isNumber) || own.some(isNumber) || !cells[column] || own.includes(cells[column])) joined.push(cells.slice());
    else for (const [x, text] of cells.entries()) if (text && text !== rows[y - 1][x]) above[x] = above[x] ? `${above[x]}; ${text}` : text;
  }
  return joined;
}

/** @type {(item: Element) => string} A list item's indentation, and its number or bullet. */
function listMarker(item) {
  let indent = "";
  for (let outer = item.parentElement.parentElement; outer; outer = outer.parentElement) if (outer.matches("ol, ul")) indent += "\t";
  return `${indent}${item.matches("ol > li") ? `${[...item.parentElement.children].indexOf(item) + 1}.` : "-"} `;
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
    else if (node.tagName === "LI") node.before(`\n${listMarker(node)}`);
    else if (node.tagName[0] === "H") node.before(`\n${"#".repeat(Number(node.tagName[1]))} `);
  }
  for (const table of [...body.querySelectorAll("table")].reverse()) table.replaceWith(tableText(table));
  return body.textContent.replace(/^ +/gm, "").replace(/^\n+/, "");
}
