// Help: a short answer for each common task, with the buttons that do it.
import { el } from "../dom.js";
import { opener } from "../pages.js";
import { button } from "../parts/button.js";
import { section } from "../parts/card.js";
import { icon } from "../icons.js";
import { assistant } from "../tab.js";
import { addGpu } from "../verbs/add-gpu.js";
import { addPeople } from "../verbs/add-people.js";
import { manageAssistants } from "../verbs/assistants.js";
import { demoNow, pause, say } from "../verbs/class.js";
import { editConnection } from "../verbs/connections.js";
import { endCourse } from "../verbs/course.js";
import { planDailies } from "../verbs/dailies.js";
import { downloadDiagnostics } from "../verbs/diagnostics.js";
import { lesson, push } from "../verbs/handouts.js";
import { planDay, setBudget } from "../verbs/plan.js";
import { rehearse } from "../verbs/rehearse.js";
import { settings } from "../verbs/settings.js";
import { addPack } from "../verbs/software.js";
import { addTemplate } from "../verbs/template-catalogue.js";
import { openAttention } from "./attention.js";
import { reveal, revealCard } from "./reveal.js";

export const title = "Help";

/** @typedef {[label: string, press: () => unknown]} Action */
/** @typedef {{group: string, question: string, answer: string, actions: Action[], everyone: boolean}} Topic `everyone` includes assistants. */

/** @type {(group: string, everyone: boolean, rows: [string, string, ...Action[]][]) => Topic[]} */
const topicsOf = (group, everyone, rows) => rows.map(([question, answer, ...actions]) => ({ group, question, answer, actions, everyone }));

/** @type {(name: string) => () => unknown} */
const connect = (name) => () => editConnection(name);

/** Returns the topics that whoever is signed in can act on. */
export const topics = () =>
  [
    ...topicsOf("Before class", false, [
      [
        "Where do I start?",
        "Follow the checklist from top to bottom. It starts with your first video.",
        ["Open the checklist", opener("checklist")],
      ],
      [
        "How do I add participants or an assistant?",
        "Paste your class list, then print the sign-in cards. Passwords are only shown once. An assistant can run the class, but can't spend money or change the setup.",
        ["Add people", addPeople],
        ["Assistants", manageAssistants],
      ],
      [
        "How do I add a template?",
        "Upload a workflow, choose one from My ComfyUI, or browse the official templates. It appears for everyone, and its models download automatically.",
        ["Add a template", addTemplate],
      ],
      [
        "Why won't a model download?",
        "It may have no link, or be gated. For a gated model, accept its terms on its web page, then add a token from the same account.",
        ["View models", () => revealCard("templates", "Models")],
        ["Add a Hugging Face token", connect("huggingface")],
        ["Add a Civitai token", connect("civitai")],
      ],
      [
        "What if a workflow needs custom nodes?",
        "Add their node pack. You review it before it is installed on the GPU machines.",
        ["Add a node pack", addPack],
      ],
      [
        "How do I get a GPU?",
        "Rent from Verda, and GPUs are started when needed and deleted afterwards. For a machine of your own, run a setup script on it.",
        ["Add a GPU", addGpu],
      ],
      [
        "How do I check that everything works?",
        "A rehearsal runs every template. If it has to rent a GPU, it shows the price first. On the day, open Needs attention and choose Check readiness.",
        ["Rehearse", rehearse],
        ["Needs attention", openAttention],
      ],
      [
        "Why are the times wrong?",
        "All pages use the workshop's time zone, which may differ from your browser's.",
        ["Set the time zone", () => settings("time-zone")],
      ],
    ]),
    ...topicsOf("During class", true, [
      [
        "How do I get everyone's attention?",
        "Send an announcement, or pause the class. While it is paused, running jobs finish and the rest stay queued.",
        ["Announce", () => say()],
        ["Pause", pause],
      ],
      [
        "How do I hand out a workflow?",
        "Send a saved workflow, a template or a file. It never overwrites anyone's work. In a lesson, each workflow that the instructor runs is handed out as a numbered step.",
        ["Send workflow", () => push()],
        ["Start a lesson", lesson],
      ],
      [
        "How do I help someone who is stuck?",
        "Select their tile to see what failed, reply or retry the job. To see their ComfyUI and prompts, select Ask to view.",
        ["Open Class", opener("class")],
      ],
      [
        "Why is a job waiting?",
        "The Queue page gives the reason for each job, and lets you move it to the front. If no job can start, the bar at the top says why.",
        ["Open Queue", opener("queue")],
      ],
      [
        "How do I screen or comment on takes?",
        "Ask participants to share their takes with you. Add them to the playlist, then open the projector.",
        ["Open Screening", opener("screening")],
      ],
    ]),
    ...topicsOf("During class", false, [
      [
        "How do I demonstrate without waiting?",
        "Demo now starts your jobs first, and can interrupt running jobs. Select Back to Normal afterwards.",
        ["Demo now", demoNow],
      ],
      [
        "What if someone can't sign in?",
        "Open their menu on the People page, and create a sign-in link or a new card.",
        ["Open People", opener("people")],
      ],
    ]),
    ...topicsOf("Costs and safety", false, [
      [
        "How do I limit what I spend?",
        "Set a budget, and plan each day so that rented GPUs are deleted after class. A machine that you rented by hand is billed until you delete it in the provider's console.",
        ["Budget and GPUs", setBudget],
        ["Plan class days", planDay],
      ],
      [
        "How do I make final renders overnight?",
        "Participants request them from their takes. You choose when they run.",
        ["Schedule overnight renders", planDailies],
      ],
      [
        "How do I back up everyone's work?",
        "Choose a folder or a Cloudflare R2 bucket, download the recovery kit and test a restore. Keep the kit away from the server: backups can't be read without it.",
        ["Set up backups", connect("backups")],
      ],
      [
        "How do I hear about problems?",
        "Notifications tell you about failures and budget warnings while the dashboard is closed.",
        ["Get notifications", connect("notifications")],
      ],
      [
        "What if the disk is full?",
        "The Storage page shows what uses the space, and offers ways to free it.",
        ["Open Storage", opener("storage")],
      ],
      [
        "How do I finish a course?",
        "Ending it gives participants time to download their work. The course is then archived in your backups.",
        ["End course", endCourse],
      ],
      [
        "How do I report a problem?",
        "Attach a diagnostic file to your report. Upgrading ComfyuME or recovering a lost server needs an administrator; the manual has the steps.",
        ["Download a diagnostic file", downloadDiagnostics],
      ],
    ]),
  ].filter((topic) => topic.everyone || !assistant);

/** @type {(topic: Topic) => HTMLElement} */
const entry = ({ question, answer, actions }) =>
  el(
    "details.topic",
    el("summary", icon("down"), question),
    el("p", answer),
    el(
      "div.line.wrap",
      actions.map(([label, press]) => button(label, { press: () => press() })),
    ),
  );

/** @param {HTMLElement} main */
export function mount(main) {
  const all = topics(),
    groups = [...new Set(all.map((topic) => topic.group))];
  main.replaceChildren(
    el(
      "div.page.welcome",
      groups.map((group) => section(group, all.filter((topic) => topic.group === group).map(entry))),
    ),
  );
}

/** The page never changes. */
export function draw() {}

/** @type {(question: string) => void} Opens Help at one topic. */
export const showTopic = (question) =>
  reveal("help", () => [...document.querySelectorAll("summary")].find((s) => s.textContent === question));
