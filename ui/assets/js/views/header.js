// The top line: pages, the time, find, and whether what you see is new.
import { el, keep, parts } from "../dom.js";
import { icon } from "../icons.js";
import { allowedPages } from "../pages.js";
import { menu } from "../parts/menu.js";
import { pill } from "../parts/pill.js";
import { toast } from "../parts/toast.js";
import { quietFor, view } from "../store.js";
import { assistant, signedIn, signOut } from "../tab.js";
import { theme, themeNow } from "../theme.js";
import { changePassword } from "../verbs/password.js";
import { settings } from "../verbs/settings.js";
import { drawZone } from "./zone.js";

const $ = (id) => document.getElementById(id);

export function drawHeader(page) {
  const all = allowedPages().map((p) => ({ ...p, here: p.key === page, count: p.key === "queue" && view.queue.length + view.more }));
  const at = (place) => all.filter((p) => p.place === place);
  const setup = at("setup"), inSetup = setup.some((p) => p.here);
  const setupTab = setup.slice(0, 1).map(({ key }) => ({ key, words: "Setup", icon: "machine", here: inSetup }));
  keep($("nav"), [...at("tab"), ...setupTab], "key", link);
  keep($("subnav"), setup, "key", link);
  $("subnav").hidden = !inSetup;
  const help = page === "help" ? "#help" : `#help?for=${page}`;
  if ($("help").hash !== help) $("help").setAttribute("href", help);
  const name = view.head?.course?.title || "ComfyuME";
  if ($("brand").textContent !== name) $("brand").textContent = $("brand").title = name;
  drawZone();
  parts($("live"), [["live", view.head && live(view.head), ([words, tone, why]) => el("span", { title: why }, pill(words, tone))]]);
}

const link = (p) =>
  el("a", { href: `#${p.key}`, "aria-current": p.here && "page" }, icon(p.icon), p.words, p.key === "queue" && el("span.count", String(p.count || "")));

/** live says how new the page's facts are, and from where. */
function live(head) {
  if (quietFor()) return ["Disconnected", "bad", "The server isn't responding. Reconnecting…"];
  if (head.via) return [`Via ${head.via}`, "none", `You're connected to a machine that only runs jobs. The data on this page comes from ${head.via}.`];
  return head.ready ? ["Live", "go", `Connected to ${head.node}`] : ["Not ready", "hold", "This server has a problem. See Needs attention."];
}

async function leave() {
  if (await signOut()) location.reload();
  else toast("Couldn't sign out because the server didn't respond. Try again.", { bad: true });
}

const colours = [["", "System default"], ["light", "Light"], ["dark", "Dark"]];

const choices = (e) =>
  menu(e.currentTarget, [
    { icon: "settings", words: "Workshop settings", hint: "Time zone, templates, limits and file retention.", acts: false, run: settings },
    { icon: "key", words: "Change password", run: changePassword },
    "-",
    "Theme",
    ...colours.map(([key, words]) => ({ words, acts: false, checked: key === themeNow(), run: () => theme(key) })),
    ...(signedIn() ? ["-", assistant && `${assistant} (assistant)`, { icon: "close", words: "Sign out of this tab", acts: false, run: leave }] : []),
  ]);

$("find").setAttribute("aria-label", "Search or run a command Ctrl K");
$("find").append(icon("search"), el("span.cut", "Search or run a command"), " ", el("kbd", "Ctrl K"));
$("help").append(icon("help"), el("span", "Help"));
$("settings").append(icon("settings"));
$("settings").addEventListener("click", choices);
