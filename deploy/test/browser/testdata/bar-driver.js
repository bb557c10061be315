/* global twoStageCharacter */
// Plays the sequences in ui/testdata/bar-sequences.mjs through the Film page's own controls.
globalThis.barDriver = (() => {
  const $ = (selector) => document.querySelector(selector);
  const all = (selector) => [...document.querySelectorAll(selector)];
  const files = { "Video template": "sketch_text_to_video.json", "Still template": "sketch_text_to_image.json" };

  async function until(what, read) {
    for (const deadline = Date.now() + 60_000; Date.now() < deadline; await new Promise((resume) => setTimeout(resume, 25))) {
      const value = await read();
      if (value) return value;
    }
    throw new Error(`timed out waiting for ${what}; the bar says: ${$(".prompt-bar .trouble")?.textContent}`);
  }
  const click = async (selector, text = "") =>
    (await until(selector + text, () => all(selector).find((node) => node.textContent.startsWith(text)))).click();
  const ready = () => until("the bar", () => $(".prompt-bar:not([aria-busy]) .go .button:not([hidden], [aria-busy])"));

  async function call(path, body) {
    const response = await fetch(
      path,
      body && { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) },
    );
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return response.json();
  }

  function enter(input, value) {
    input.value = value;
    for (const type of ["input", "change"]) input.dispatchEvent(new Event(type, { bubbles: true }));
  }

  function workflow({ style, action, frames, reference, start, width }, hasStages) {
    const links = [];
    const node = (id, type, title, values, inputs = {}) => ({
      id,
      type,
      title,
      widgets_values: values,
      outputs: [{ name: "out", type: type === "CreateVideo" ? "VIDEO" : type.endsWith("Stage") ? "LATENT" : "IMAGE" }],
      inputs: Object.entries(inputs).map(([name, from], slot) => {
        const kind = { video: "VIDEO", samples: "LATENT" }[name] ?? "IMAGE";
        return { name, type: kind, link: links.push([links.length + 1, from, 0, id, slot, kind]) };
      }),
    });
    const generator = hasStages ? "SketchFirstStage" : "SketchVideo";
    const nodes = [
      node(1, "SketchImage", "Style", [style, 32, 32, 1, "randomize"]),
      node(2, generator, "Prompt", [action, width, (width * 9) / 16, frames, 1, "randomize"], { start_image: 6 }),
      node(3, "LoadImage", "Start image", [start, "image"]),
      node(4, "LoadImage", "Reference", [reference, "image"]),
      node(5, "ImageBlend", undefined, [0.3, "normal"], { image1: 3, image2: 4 }),
      node(6, "ImageBlend", undefined, [0.3, "normal"], { image1: 5, image2: 1 }),
      node(7, "CreateVideo", undefined, [24], { images: hasStages ? 10 : 2 }),
      node(8, "SaveVideo", undefined, ["look", "auto", "auto"], { video: 7 }),
    ];
    if (hasStages)
      nodes.push(node(9, "SketchSecondStage", undefined, [], { samples: 2 }), node(10, "SketchDecode", undefined, [], { samples: 9 }));
    return { version: 0.4, nodes, links };
  }

  /** Takes a file's name or label. A crop counts as its source. */
  const sourceOf = (file) =>
    /^(Last frame of )?Take |\[output\]$/.test(file) ? "a take" : file?.replace(/( cropped frame 1)+( \(\d+\))?/, "");

  /** Reads the prompt that ran. */
  function valuesOf(prompt) {
    const nodes = Object.values(prompt),
      titled = (title) => nodes.find((node) => node._meta?.title === title)?.inputs,
      typed = (type) => nodes.find((node) => node.class_type === type),
      main = (typed("SketchFirstStage") ?? typed("SketchVideo") ?? typed("SketchImage")).inputs,
      start = titled("Start image")?.image;
    return {
      ...{ action: main.prompt, frames: main.length, width: main.width, height: main.height, seed: String(main.seed) },
      style: titled("Style")?.prompt,
      reference: titled("Reference")?.image,
      start: sourceOf(start),
    };
  }

  /** Returns the jobs that an action queues, once they have ended and the page shows that. */
  async function jobsOf(action) {
    const before = await call("../history");
    $("#toasts").replaceChildren();
    await action();
    await until("the jobs to end", async () => !(await call("queue")).jobs.length && !$("[data-job=waiting], [data-job=running]"));
    const [history, { takes }, { failures }] = await Promise.all([call("../history"), call("takes"), call("failures")]);
    return Object.entries(history)
      .filter(([id]) => !before[id])
      .map(([id, { prompt }]) => {
        const take = takes.find(({ job }) => job === id);
        const classes = Object.values(prompt[2]).map((node) => node.class_type),
          latent = Object.values(prompt[2]).find((node) => node.class_type === "LoadLatent")?.inputs.latent,
          saves = ({ job }) => latent && JSON.stringify(history[job]?.outputs ?? {}).includes(latent.replace(" [output]", "")),
          stages = { isDraft: classes.includes("SaveLatent"), latentsOf: latent && (takes.find(saves)?.id ?? latent) };
        return {
          ...valuesOf(prompt[2]),
          ...stages,
          take: take?.id,
          shot: take?.shot_id ?? failures.find((one) => one.prompt_id === id).workflow_id,
        };
      });
  }
  const confirmed = () => until("the confirmation", () => $("#toasts").textContent.includes("Queued"));
  const queue = () => jobsOf(() => ready().then((button) => (button.click(), confirmed().then(ready))));

  async function select(id) {
    await click(`li[data-key="${id}"] > button[aria-current]`);
    await until("the shot", () => $(`li[data-key="${id}"] > button[aria-current=true]`));
    await ready();
  }

  async function playerAction(take, name) {
    await select(take.shot);
    const { in_use: shown = take.take } = await call(`takes/${take.take}`);
    await click(`[data-take="${shown}"] .picture`);
    await click(".player button", name);
    await until("the player to close", () => !$(".player") && !history.state?.dialog);
  }

  const fileButton = (label) => all(".prompt-bar .file").find((_, i) => all(".prompt-bar .picker")[i].ariaLabel === label);
  const styleInput = () => all(".prompt-bar .settings label").find((label) => label.firstChild.textContent === "Style")?.children[1];
  const name = () => $(".prompt-bar .template").title.replace("Change workflow: ", "");

  return {
    select,
    queue,
    async shown() {
      await ready();
      return {
        workflow: { "Sketch Text to Video": "Video template", "Sketch Text to Image": "Still template" }[name()] ?? name(),
        prompt: $(".prompt-bar .text textarea").value,
        style: styleInput()?.value,
        frames: Number($(".prompt-bar [name=frames]")?.value) || undefined,
        reference: fileButton("Reference")?.title,
        start: sourceOf(fileButton("Start image")?.title.replace("Choose an image", "")),
        size: $(".prompt-bar [name=draft]")?.checked ? "draft" : "full",
        marked: all(".prompt-bar .changes b").map((label) => label.textContent),
      };
    },
    async save(title, values) {
      const shownForm = $(".prompt-bar") && name() === title && $(".prompt-bar .picker");
      await call(`../userdata/${encodeURIComponent(`workflows/${title}.json`)}`, workflow(values, title === twoStageCharacter));
      const { version } = await call(`new?template=workflows/${title}.json`),
        key = `version of ${title}`;
      if (shownForm && sessionStorage[key] !== version) await until("the bar to follow the save", () => !shownForm.isConnected);
      sessionStorage[key] = version;
    },
    async addFilm(shape, prompts) {
      const { id } = await call("films", { title: shape, shape, fps: 24 }),
        { added } = await call(`film/shots?film=${id}`, { shots: prompts.map((prompt) => ({ title: "", prompt })) });
      return { film: id, shots: added };
    },
    async choose(title) {
      await click(".prompt-bar .template");
      await click(`.panel [data-template="${files[title] ?? `workflows/${title}.json`}"]`);
      await ready();
    },
    forget: () => localStorage.removeItem("workshop.drafts"),
    type: (text) => enter($(".prompt-bar .text textarea"), text),
    async set(field, value) {
      if (field === "style") return enter(styleInput(), value);
      if (field === "size") {
        const draft = $(".prompt-bar [name=draft]");
        if (draft && draft.checked === (value === "full")) draft.click();
        return enter($(".prompt-bar [name=size]"), "full");
      }
      if (field === "frames") return enter($(".prompt-bar [name=seconds]"), (value / 24).toFixed(2));
      const label = field === "start" ? "Start image" : "Reference";
      fileButton(label).click();
      await until(value, () => {
        $(`.picker[aria-label="${label}"] .more`)?.click();
        return $(`.picker[aria-label="${label}"] .tiles [title="${value}"]`);
      }).then((tile) => tile.click());
      await until("the picture", () => fileButton(label).title === value);
    },
    reset: (label) => click(".prompt-bar .changes button", label),
    queueList: () =>
      jobsOf(async () => {
        await click('[aria-label="Film actions"]');
        await click("[role=menu] button", "Queue several shots");
        await until("the dialog", () => $("dialog[open] [type=checkbox]"));
        for (const box of all("dialog [type=checkbox]:not(:checked)")) box.click();
        await click("dialog [data-yes]");
        await confirmed();
      }),
    renderInFull: (take) =>
      jobsOf(async () => {
        await select(take.shot);
        await click(`[data-take="${take.take}"] .picture`);
        await click(".player button", "Render in full");
        await click(".render-choice button", "Render now");
        await confirmed();
        await until("the chain", async () => !(await call("dailies")).dailies.length);
        await click('.player [aria-label="Close"]');
        await until("the player to close", () => !$(".player") && !history.state?.dialog);
      }),
    async continue(take) {
      await playerAction(take, "Continue from last frame");
      await until(
        "the frame",
        () => $('.prompt-bar:not([aria-busy]) .file[title^="Last frame"]') && $(".target b").textContent === "New shot",
      );
    },
    async vary(take) {
      await playerAction(take, "Variations");
      await until("the form", () => $(".prompt-bar[data-mode=variations]:not([aria-busy])"));
      enter($(".prompt-bar [name=count]"), "1");
      return queue();
    },
    retry: () =>
      jobsOf(async () => {
        await click("[data-job=failed] button", "Retry");
        await until("an answer", () => /Queued|saved again/.test($("#toasts").textContent + $(".prompt-bar .trouble").textContent));
      }),
    async editFailed() {
      const { failures } = await call("failures");
      await until("the failure", () => $(`[data-key*="${failures[0].prompt_id}"]`) || all("[data-job=failed]").length === 1);
      await click("[data-job=failed] button", "Edit");
    },
  };
})();
