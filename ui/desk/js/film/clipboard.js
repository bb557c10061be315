// Converts the clipboard's HTML to Markdown, because its plain text has no list markers, headings or cell boundaries.
// The HTML is parsed in an inert document, and only text leaves this module.
import { checkLength, tableText } from "./clipboard-table.js";

const structure = "li, h1, h2, h3, h4, h5, h6, table, strong, b:not([id]), [data-style*='mso-list']";
const paragraphs = "p, h1, h2, h3, h4, h5, h6, ol, ul, table, pre, hr, blockquote";
const otherBlocks = "div, li, tr, caption, dt, dd, section, article, header, footer, summary, figcaption";
const indentation = "    ";
const maxHTMLLength = 4_000_000;
const maxElements = 20_000;
const maxDepth = 100;

/** @type {(node: Element | null, property: string) => string} */
const styleOf = (node, property) => node?.getAttribute("data-style")?.match(`(?:^|[;\\s])${property}:\\s*([^;]*)`)?.[1] ?? "";

/** @type {(node: Element | null) => number} Word writes list items as paragraphs with a level. Others have level 0. */
const wordLevel = (node) => Number(styleOf(node, "mso-list").match(/level(\d)/)?.[1] ?? 0);

/** @typedef {{margin: string, bold?: boolean, keepsSpace?: boolean, list?: {next: number}}} Context */

class Markdown {
  text = "";
  #breaks = 0; // before the next text
  #marker = ""; // of the next line, with its margin
  #bold = false;

  /** @param {boolean} fromEditor In a word processor, each line is a paragraph. */
  constructor(fromEditor) {
    this.fromEditor = fromEditor;
  }

  /** @param {boolean} bold */
  #setBold(bold) {
    if (bold !== this.#bold) this.text += "**";
    this.#bold = bold;
  }

  /** @param {number} breaks */
  endLine(breaks) {
    this.#setBold(false);
    if (!this.#marker) this.#breaks = Math.max(this.#breaks, breaks);
  }

  /** @type {(text: string, context: Context) => void} */
  #write(text, { margin, bold = false, keepsSpace }) {
    if (this.#breaks || !this.text) {
      if (!text.trim()) return;
      this.text += "\n".repeat(this.text ? this.#breaks : 0) + (this.#marker || margin);
      [this.#breaks, this.#marker] = [0, ""];
      if (!keepsSpace) text = text.replace(/^ /, "");
    }
    checkLength(this.text.length + text.length + text.split("\n").length * margin.length);
    if (text.trim()) this.#setBold(bold);
    this.text += text.replaceAll("\n", `\n${margin}`);
  }

  /** @type {(node: Element) => number} How many line breaks surround an element. */
  #breaksAround(node) {
    if (!node.matches(paragraphs)) return Number(node.matches(otherBlocks));
    return node.parentElement.closest("li, ol, ul") || (this.fromEditor && node.matches("p") && node.textContent.trim()) ? 1 : 2;
  }

  /** @type {(node: Element, outer: Context) => Context} Starts an element's marker, and returns its children's context. */
  #open(node, outer) {
    const context = { ...outer },
      weight = styleOf(node, "font-weight"),
      space = styleOf(node, "white-space");
    if (weight || node.matches("b, strong")) context.bold = node.matches("strong") || !/normal|[1-5]00/.test(weight);
    if (space) context.keepsSpace = space.startsWith("pre");
    if (node.matches("blockquote")) context.margin += "> ";
    if (node.matches("ol, ul")) {
      context.list = node.matches("ol") ? { next: Number(node.getAttribute("start")) || 1 } : undefined;
      if (node.parentElement.matches("ol, ul")) context.margin += indentation; // Google Docs nests a list beside its item.
    }
    if (node.matches("li")) {
      const level = Number(node.getAttribute("data-aria-level")); // Word for the web doesn't nest its lists.
      if (level > 1 && level < 10) context.margin = indentation.repeat(level - 1);
      this.#marker = context.margin + (outer.list ? `${outer.list.next++}. ` : "- ");
      context.margin += indentation;
    } else if (wordLevel(node)) {
      const symbol = [...node.querySelectorAll("span")].find((span) => styleOf(span, "mso-list") === "Ignore"),
        number = symbol?.textContent.trim() ?? "";
      symbol?.remove();
      this.#marker = `${indentation.repeat(wordLevel(node) - 1)}${/\d/.test(number) ? number : "-"} `;
      context.margin = indentation.repeat(wordLevel(node));
    }
    if (/^H\d$/.test(node.tagName)) {
      this.#marker = `${"#".repeat(Number(node.tagName[1]))} ${this.#marker.replace(/^\D+/, "")}`;
    }
    return context;
  }

  /** @type {(node: Node, outer: Context) => void} */
  add(node, outer) {
    if (node instanceof Text) this.#write(outer.keepsSpace ? node.data : node.data.replace(/[ \t\r\n]+/g, " "), outer);
    if (!(node instanceof HTMLElement) || node.matches("button, title")) return;
    const breaks = this.#breaksAround(node),
      verbatim = { margin: outer.margin, keepsSpace: true };
    // A page shows consecutive lines of Markdown as one paragraph, in which only their bold labels remain.
    const isLabel = node.matches("strong") && (/[:：]\s*$/.test(node.textContent) || /^[:：]/.test(node.nextSibling?.textContent ?? ""));
    if (breaks || (isLabel && node.previousElementSibling)) this.endLine(breaks || 1);
    if (node.matches("br")) this.endLine(Math.min(this.#breaks + 1, 2));
    else if (node.matches("hr")) this.#write("---", verbatim);
    else if (node.matches("pre")) {
      const code = node.querySelector("code") ?? node;
      for (const br of code.querySelectorAll("br")) br.replaceWith("\n");
      this.#write(["```" + (code.className.match(/language-(\w+)/)?.[1] ?? ""), code.textContent.trimEnd(), "```"].join("\n"), verbatim);
    } else if (node instanceof HTMLTableElement && [...node.rows].some((row) => row.cells.length > 1))
      this.#write(tableText(node), verbatim);
    else {
      const context = this.#open(node, outer);
      for (const child of node.childNodes) this.add(child, context);
    }
    if (node.matches("li, h1, h2, h3, h4, h5, h6") || wordLevel(node)) this.#marker = "";
    if (breaks) this.endLine(wordLevel(node) && !wordLevel(node.nextElementSibling) && !node.matches("li") ? 2 : breaks);
  }
}

/** @type {(html: string) => string} Returns "" if the HTML has no more structure than its plain text. Throws if it is too large. */
export function markdownOf(html) {
  if (html.length > maxHTMLLength || html.split(/<\w/).length > maxElements) throw new RangeError("The HTML is too large.");
  // The page's policy would report each style and event handler, even in a document that is never shown.
  const unstyled = html
    .replace(/<(style|script)\b.*?(<\/\1\s*>|$)/gis, "")
    .replace(/<\w[^<>]*>/g, (tag) => tag.replace(/\s(style|on\w+)=/gi, " data-$1="));
  const { body } = new DOMParser().parseFromString(unstyled, "text/html");
  if (!body.querySelector(structure)) return "";
  if (body.querySelector(`*${" > *".repeat(maxDepth)}`)) throw new RangeError("The HTML is nested too deeply.");
  const markdown = new Markdown(/docs-internal-guid|class="?Mso|mso-list/.test(html));
  markdown.add(body, { margin: "" });
  markdown.endLine(0);
  return markdown.text;
}
