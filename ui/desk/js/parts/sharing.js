// Sharing a take, and what the Takes and Shared pages show of a share.
import { button, dialog, el, toast } from "./dom.js";
import { get, post } from "./gate.js";
import { addEdit, saveEdit } from "./pending-edits.js";

/**
 * An entry of GET shared. It also has the fields of a take that the player needs.
 * @typedef {object} Share
 * @property {string} id
 * @property {string} title
 * @property {string} owner_name
 * @property {string} kind
 * @property {{instructor: boolean, class: boolean, people?: string[]}} to
 * @property {boolean} workflow
 * @property {boolean} [allow_uncleaned]
 * @property {number} comments
 * @property {number} at
 * @property {number} [frames]
 * @property {boolean} [mine]
 * @property {string} [take]
 * @property {number} [unread]
 */

/** @typedef {{user: string, name: string}} Classmate */

export const whoSeesTakes = "Classmates can't see your takes until you share them. Your instructor and assistants can.";

/**
 * Suggests a title that names the take's shot, unless that would show the prompt. The dialog shows it before anyone else sees it.
 * A rendered cut is named after its film.
 * @param {{file?: {subfolder?: string, filename: string}, n?: number, shot?: string, shot_title?: string, shot_title_is_prompt?: boolean}} take
 * @returns {string}
 */
export function suggestedTitle({ file, n, shot, shot_title: title = shot, shot_title_is_prompt: isPrompt }) {
  if (file?.subfolder === "cuts" && !/^cut_\d+\./.test(file.filename) && title === "Rendered cuts")
    return file.filename.replace(/( \((\d+|[a-z2-7]{8})\))?\.mp4$/, "");
  const name = isPrompt ? "" : [...(title ?? "").replace(/^Class\/\d+ /, "")].slice(0, 80).join("");
  if (!n) return name;
  return name ? `${name}, take ${n}` : `Take ${n}`;
}

/** @type {(share?: Share) => boolean} False for a take that was never shared, or was withdrawn. */
export const isActive = (share) => Boolean(share && (share.to.class || share.to.instructor || share.to.people?.length));

/** @type {(share: Share | undefined, press: () => unknown) => HTMLElement} Once the course has ended, it is only shown for a take that can be withdrawn. */
export const shareButton = (share, press) =>
  button(isActive(share) ? "Change sharing…" : "Share…", { icon: "people", acts: !isActive(share), press });

/**
 * Describes the audience of one's own share.
 * @param {Share} share
 * @param {Classmate[]} people
 * @returns {string}
 */
export function sharedWith(share, people) {
  if (!isActive(share)) return "No longer shared. Only you can see its comments.";
  const named = (share.to.people ?? []).map((user) => people.find((p) => p.user === user)?.name ?? user);
  const who = share.to.class ? ["the class"] : [...(share.to.instructor ? ["the instructor"] : []), ...named];
  return `Shared with ${new Intl.ListFormat("en-GB").format(who)}${share.workflow ? ", including the workflow" : ""}.`;
}

/**
 * Connects the player to a share's comments. Showing them to the take's owner marks them as read.
 * @param {Share} share
 * @returns {import("../player/comment-panel.js").CommentSource}
 */
export function commentsOf(share) {
  const at = `shared/${share.id}`;
  const shown = ({ comments }) => {
    if (share.unread && comments.length) {
      const { unread } = share;
      share.unread = 0;
      post(`${at}/read`, { comment: String(Math.max(...comments.map((c) => Number(c.id)))) }).catch(() => (share.unread ||= unread));
    }
    return comments;
  };
  return {
    list: () => get(`${at}/comments`).then(shown),
    add: (comment) => addEdit({ requests: [[`${at}/comments`, comment]], text: comment.text }).then(shown),
    remove: (comment) => saveEdit(`${at}/comments/${comment.id}/remove`, {}).then(shown),
    markers: { edl: `${at}/markers.edl`, csv: `${at}/markers.csv` },
  };
}

/** @type {(checked?: boolean) => HTMLInputElement} */
const checkbox = (checked) => el("input", { type: "checkbox", checked });

/** @type {(input: HTMLInputElement, label: string, hint: string) => HTMLElement} */
const choice = (input, label, hint) => el("label.choice", input, label, el("small", hint));

/** @typedef {{title: string, instructor: boolean, class: boolean, workflow: boolean, allow_uncleaned: boolean, people: string[]}} ShareSettings */

/**
 * Applies the difference between two states of the dialog to a share as it is now.
 * @param {Share} current
 * @param {ShareSettings} opened
 * @param {ShareSettings} saved
 * @returns {ShareSettings}
 */
function withEdits(current, opened, saved) {
  const kept = {
    title: current.title,
    instructor: current.to.instructor,
    class: current.to.class,
    workflow: current.workflow,
    allow_uncleaned: Boolean(current.allow_uncleaned),
  };
  for (const field of Object.keys(kept)) if (saved[field] !== opened[field]) kept[field] = saved[field];
  const added = saved.people.filter((user) => !opened.people.includes(user));
  const remaining = (current.to.people ?? []).filter((user) => saved.people.includes(user) || !opened.people.includes(user));
  return { ...kept, people: [...remaining, ...added] };
}

/**
 * Opens the dialog that shares a take, changes its audience or withdraws it.
 * @param {object} options
 * @param {string} options.take The take's ID.
 * @param {string} options.title The title to suggest.
 * @param {number} [options.frames] The length of an image sequence.
 * @param {boolean} [options.isCut] A rendered cut has no workflow.
 * @param {Share} [options.share] Its current share.
 * @param {Classmate[]} options.people
 * @param {() => Promise<unknown>} options.changed
 */
export function shareDialog({ take, title, frames, isCut, share, people, changed }) {
  const name = el("input", { type: "text", maxlength: 100, value: share?.title ?? title, autofocus: true });
  if (!share) {
    // A file name can't hold every title. Without a reply, the suggestion stays.
    get(`takes/${take}/share?title=1`).then(
      (render) => render.title && name.value === title && (name.value = render.title),
      () => {},
    );
  }
  const instructor = checkbox(share?.to.instructor),
    everyone = checkbox(share?.to.class),
    workflow = checkbox(share?.workflow);
  const classmates = people.map((p) => ({ ...p, box: checkbox(share?.to.people?.includes(p.user)) }));
  const followClass = () => {
    for (const box of [instructor, ...classmates.map((p) => p.box)]) box.disabled = everyone.checked;
  };
  everyone.addEventListener("change", followClass);
  followClass();

  const uncleaned = checkbox(share?.allow_uncleaned),
    warning = el("div.uncleaned", { role: "status", hidden: true });
  const askAboutFiles = async () => {
    warning.hidden = true;
    if (!workflow.checked) return;
    const names = await get(`takes/${encodeURIComponent(take)}/share`).then(
      (answer) => answer.uncleaned,
      () => [],
    ); // they are then left out
    if (names.length === 0) return;
    const listed = names.length > 5 ? [...names.slice(0, 4), `${names.length - 4} more`] : names;
    warning.replaceChildren(
      choice(
        uncleaned,
        "Include files that can't be cleaned",
        `Hidden details, such as a location, can't be removed from ${new Intl.ListFormat("en-GB").format(listed)}. Unless you select this, ${names.length > 1 ? "they are" : "it is"} left out.`,
      ),
    );
    warning.hidden = !workflow.checked;
  };
  workflow.addEventListener("change", () => askAboutFiles().then(() => warning.scrollIntoView({ block: "nearest" })));
  askAboutFiles();

  /** @type {() => ShareSettings} */
  const shown = () => ({
    title: name.value,
    instructor: instructor.checked,
    class: everyone.checked,
    workflow: workflow.checked,
    allow_uncleaned: uncleaned.checked,
    people: classmates.filter((p) => p.box.checked).map((p) => p.user),
  });
  const opened = shown();

  // While the dialog is open, another tab can change the share and the instructor can withdraw it.
  const save = async () => {
    let settings = shown();
    if (isActive(share)) {
      const current = (await get("shared?mine=1")).mine.find((one) => one.id === share.id);
      if (!isActive(current)) {
        box.close();
        await changed().catch(() => {});
        throw new Error("This take was withdrawn while you were editing, so your changes weren't saved.");
      }
      settings = withEdits(current, opened, settings);
    }
    return post(`takes/${encodeURIComponent(take)}/share`, settings);
  };

  /** @type {(request: () => Promise<any>, done: string) => Promise<boolean>} */
  const send = async (request, done) => {
    let answer;
    try {
      answer = await request();
    } catch (error) {
      toast(error.message, null, "bad");
      return false;
    }
    box.close();
    toast(answer?.keys_removed ? `${done} API keys were removed from the shared workflow.` : done);
    await changed().catch(() => {}); // the change is announced over the socket too
    return true;
  };
  const box = dialog({
    title: isCut ? "Share render" : "Share take",
    yes: isActive(share) ? "Save" : "Share",
    body: [
      el("label", "Title", name),
      el(
        "div.share-choices",
        { role: "group", "aria-label": "Share with" },
        el("label.choice", instructor, "Instructor, for feedback and screening"),
        el("label.choice", everyone, "Whole class, including screening"),
        classmates.length > 0 &&
          el(
            "details",
            { open: classmates.some((p) => p.box.checked) },
            el("summary", "Choose classmates"),
            el(
              "div.classmates",
              classmates.map((p) => el("label.inline", p.box, el("span.cut", p.name))),
            ),
          ),
      ),
      !isCut && choice(workflow, "Include the workflow", "Shares its prompts, Note nodes and input files."),
      warning,
      el(
        "p.quiet.small",
        "Recipients can keep a copy, even if you withdraw it. Your instructor and assistants can already watch and download all your takes",
        isCut ? "." : ", usually with their prompts. Some node packs hide the workflow in a take's pixels.",
      ),
      frames > 1 && el("p.quiet", "Only the first frame of an image sequence is shared. Save it as a video to share all of it."),
    ],
    also: isActive(share)
      ? [button("Withdraw", { press: () => send(() => post(`shared/${share.id}/withdraw`, {}), "Take withdrawn.") })]
      : [],
    do: () => send(save, "Take shared."),
  });
}
