// Help is found by what the page says: a word, a message or an error id. Without a script it is a page to read.
import { $, el } from "../parts/dom.js";
import { frame } from "../parts/frame.js";

frame("Help");

const answers = [...document.querySelectorAll("details")], heads = document.querySelectorAll("main h2");
const find = el("input", { type: "search", autocomplete: "off", placeholder: "Keyword, error message or error ID" });
const text = el("input", { type: "hidden", name: "text" });
const none = el("form", { method: "post", action: "./", hidden: true }, text,
  el("p", { role: "status" }, "No matching help topics. Raise your hand to send this question to your instructor."), el("button.button", "Raise hand"));
$("h1").after(el("label", "Search help", find), none);

find.addEventListener("input", () => {
  const words = find.value.toLowerCase().split(/[^\p{L}\p{N}]+/u).filter((word) => word.length > 2);
  const hits = answers.map((a) => words.filter((word) => a.textContent.toLowerCase().includes(word)).length), best = Math.max(1, ...hits);
  answers.forEach((a, i) => {
    a.hidden = words.length > 0 && hits[i] < best;
    a.open = words.length > 0 && !a.hidden;
  });
  for (const head of heads) head.hidden = words.length > 0;
  none.hidden = !words.length || answers.some((a) => !a.hidden);
  text.value = [...find.value].slice(0, 200).join("");
});
