// Reads tables from the clipboard's HTML, because its plain text loses the boundaries of cells.

const maxColumns = 50;
const maxTextLength = 500_000;

/** @param {number} length Merged cells and indentation can make the text far longer than its HTML. */
export function checkLength(length) {
  if (length > maxTextLength) throw new RangeError("The text is too long.");
}

/** @type {(table: HTMLTableElement) => string} A Markdown table. A cell that spans shots is repeated in each. */
export function tableText(table) {
  for (const node of table.querySelectorAll("p, div, br, li, td, th, pre, h1, h2, h3, h4, h5, h6")) {
    node.before(" ");
    node.after(" ");
  }
  const rows = Array.from(table.rows, () => /** @type {string[]} */ ([]));
  let length = 0;
  for (const [y, row] of [...table.rows].entries()) {
    let x = 0;
    for (const cell of row.cells) {
      const text = cell.textContent.replace(/\s+/g, " ").trim();
      while (rows[y][x] !== undefined) x++;
      for (const cells of rows.slice(y, y + (cell.rowSpan || rows.length))) {
        length += text.length + Math.max(x - cells.length, 0) + cell.colSpan;
        checkLength(length);
        for (let n = 0; n < Math.min(cell.colSpan, maxColumns); n++) cells[x + n] = n ? "" : text;
      }
    }
  }
  const lines = joinSplitRows(rows, table).map((cells) => `| ${cells.map((text) => text.replaceAll("|", "\\|")).join(" | ")} |`);
  if (table.rows[0].cells.length > 1 && !table.rows[0].querySelector("td")) lines.splice(1, 0, `|${"---|".repeat(rows[0].length)}`);
  return [table.caption?.textContent ?? "", ...lines].join("\n").trim();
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
