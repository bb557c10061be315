// Steps for TestRealPacksInThePage. Each one uses the page as a participant would and returns
// what it saw, in a form that can be compared between a workshop and a plain ComfyUI.
window.packSteps = (() => {
  const { app } = window;
  const { api } = app;

  /**
   * Waits until a condition returns a truthy value, and returns that value.
   * @template T
   * @param {string} what
   * @param {() => T} condition
   * @returns {Promise<T>}
   */
  async function until(what, condition) {
    for (const deadline = Date.now() + 120_000; Date.now() < deadline;) {
      const value = condition();
      if (value) return value;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    throw new Error(`timed out waiting for ${what}`);
  }

  /**
   * @param {any} node
   * @param {string} name
   * @returns {any}
   */
  const widget = (node, name) => node.widgets.find((/** @type {any} */ w) => w.name === name);

  /**
   * Sets widgets as typing into them does.
   * @param {any} node
   * @param {Record<string, unknown>} values
   */
  function set(node, values) {
    for (const [name, value] of Object.entries(values)) {
      widget(node, name).value = value;
      widget(node, name).callback?.(value, app.canvas, node);
    }
  }

  /** Empties the canvas. */
  function clear() {
    app.graph.clear();
    app.canvas.ds.scale = 0.6;
    app.canvas.ds.offset = [150, 200];
  }

  /**
   * Adds a node beside the others.
   * @param {string} type
   * @param {Record<string, unknown>} [values]
   * @returns {any}
   */
  function add(type, values = {}) {
    const node = window.LiteGraph.createNode(type);
    const count = app.graph.nodes.length;
    node.pos = [(count % 6) * 310, Math.floor(count / 6) * 540];
    app.graph.add(node);
    set(node, values);
    return node;
  }

  /**
   * Presses a node's upload button and chooses files.
   * @param {any} node
   * @param {Record<string, string>} files base64 contents by name; a name with a slash is in a folder
   */
  async function upload(node, files) {
    const chosen = new DataTransfer();
    for (const [path, content] of Object.entries(files)) {
      const file = new File([Uint8Array.from(atob(content), (c) => c.charCodeAt(0))], path.split("/").at(-1) ?? path);
      if (path.includes("/")) Object.defineProperty(file, "webkitRelativePath", { value: path });
      chosen.items.add(file);
    }
    /** @type {any} */
    let input;
    document.addEventListener(
      "click",
      (e) => {
        input = e.target;
        e.preventDefault();
      },
      { once: true, capture: true },
    );
    node.widgets.find((/** @type {any} */ w) => w.name.endsWith(" to upload")).callback();
    input.files = chosen.files;
    await input.onchange();
  }

  /**
   * Waits until a node's preview plays, and describes it.
   * @param {any} node
   * @param {string} [address] text that the preview's address must contain
   * @returns {Promise<string>}
   */
  async function playing(node, address = "") {
    const video = widget(node, "videopreview").videoEl;
    await until(`the preview of ${node.type}`, () => video.currentSrc.includes(address) && (video.error || video.currentTime > 0));
    return video.error ? `error ${video.error.code}` : `plays ${video.videoWidth}x${video.videoHeight}`;
  }

  /**
   * Plays a preview once, and returns how long it lasted in whole seconds.
   * @param {HTMLMediaElement} media
   * @returns {Promise<number>}
   */
  async function playedLength(media) {
    const { loop } = media;
    Object.assign(media, { loop: false, muted: true });
    await media.play();
    await until("the preview to end", () => media.ended);
    const seconds = Math.round(media.duration);
    media.loop = loop;
    return seconds;
  }

  /** Runs the graph and waits until it has succeeded. */
  async function run() {
    /** @type {CustomEvent | undefined} */
    let end;
    for (const type of ["execution_success", "execution_error"]) {
      api.addEventListener(
        type,
        (/** @type {CustomEvent} */ e) => {
          end ??= e;
        },
        { once: true },
      );
    }
    await app.queuePrompt(0);
    const { type, detail } = await until("the job to end", () => end);
    if (type !== "execution_success") throw new Error(detail.exception_message);
  }

  return {
    async scripts() {
      const listed = (await api.getExtensions()).filter((/** @type {string} */ url) => url.includes("/rgthree-comfy/"));
      const loads = await Promise.allSettled(listed.map((/** @type {string} */ url) => import(api.fileURL(url))));
      const sheets = [...document.querySelectorAll("link")].filter(
        (link) => link.rel === "stylesheet" && link.href.includes("Custom-Scripts"),
      );
      const statuses = await Promise.all(sheets.map(async (link) => (await fetch(link.href)).status));
      const libraries = await Promise.all(
        ["kjweb_async/marked.min.js", "rgthree/lib/tree-sitter.wasm", "rgthree/lib/tree-sitter-python.wasm", "rgthree/logo.svg"].map(
          async (url) => (await fetch(url)).status,
        ),
      );
      return {
        "rgthree scripts": loads.filter((load) => load.status === "fulfilled").length,
        "rgthree node types": Object.keys(window.LiteGraph.registered_node_types).filter((type) => type.includes("(rgthree)")).length,
        "KJNodes extensions": app.extensions.filter((/** @type {any} */ e) => /^KJ/i.test(e.name)).length,
        "Custom-Scripts style sheets": statuses.join(" "),
        "static files": libraries.join(" "),
      };
    },

    /** @param {Record<string, Record<string, string>>} media */
    async uploads(media) {
      clear();
      const video = add("VHS_LoadVideo");
      const twin = add("VHS_LoadVideoFFmpeg");
      const images = add("VHS_LoadImages");
      const audio = add("VHS_LoadAudioUpload");
      await upload(video, media.video);
      await upload(twin, media.secondVideo);
      await upload(images, media.folder);
      await upload(audio, media.audio);
      const seen = {
        "upload buttons": [widget(video, "video"), widget(twin, "video"), widget(images, "directory"), widget(audio, "audio")]
          .map((w) => w.value)
          .join(" "),
        "video preview": await playing(video, "clip.mp4"),
        "folder preview": await playing(images, "plates"),
        "path preview": await playing(add("VHS_LoadVideoPath", { video: "input/clip.mp4" }), "clip.mp4"),
        "frame count": (await until("the frame count", () => video.video_query?.source)).frames,
      };
      set(twin, { frame_load_cap: 12 });
      await playing(twin, "frame_load_cap=12");
      set(audio, { start_time: 1 });
      const { element } = widget(audio, "audiopreview");
      await until("the audio preview", () => element.currentSrc.includes("start_time=1") && element.readyState >= 2);
      const combine = add("VHS_VideoCombine", { format: "video/h264-mp4" });
      video.connect(0, combine, 0);
      await run();
      return {
        ...seen,
        "trimmed video preview": await playedLength(widget(twin, "videopreview").videoEl),
        "trimmed audio preview": await playedLength(element),
        result: await playing(combine),
      };
    },

    async lists() {
      const definitions = await api.getNodeDefs();
      const inputs = { VHS_LoadVideo: "video", VHS_LoadVideoFFmpeg: "video", VHS_LoadImages: "directory", VHS_LoadAudioUpload: "audio" };
      const suggestions = await (await api.fetchApi("/vhs/getpath?path=input/&extensions=mp4")).json();
      return {
        ...Object.fromEntries(
          Object.entries(inputs).map(([type, input]) => [
            `${type} list`,
            definitions[type].input.required[input][0].filter((/** @type {string} */ name) => name !== "3d").join(" "),
          ]),
        ),
        "path suggestions": suggestions
          .filter((/** @type {string} */ name) => name !== "3d/")
          .sort()
          .join(" "),
      };
    },

    async loras() {
      clear();
      const checkpoint = add("CheckpointLoaderSimple");
      const loader = add("Power Lora Loader (rgthree)");
      checkpoint.connect(0, loader, 0);
      loader.connect(0, add("PreviewAny"), 0);
      const saved = JSON.parse(JSON.stringify(app.graph.serialize()));
      saved.nodes.find((/** @type {any} */ n) => String(n.id) === String(loader.id)).widgets_values = [
        {},
        {},
        { on: true, lora: "darken.safetensors", strength: 1 },
        {},
        "",
      ];
      await app.loadGraphData(saved);
      const { output } = await app.graphToPrompt();
      const { rgthreeApi } = await import(api.fileURL("/rgthree/common/rgthree_api.js"));
      app.graph
        .getNodeById(loader.id)
        .widgets.find((/** @type {any} */ w) => w.name === "lora_1")
        .showLoraInfoDialog();
      await until("the LoRA dialog", () => document.querySelector(".rgthree-info-table")?.textContent?.includes("darken.safetensors"));
      return {
        lora_1: output[loader.id].inputs.lora_1?.lora,
        "LoRA list": (await rgthreeApi.getLoras()).map((/** @type {any} */ lora) => lora.file).join(" "),
      };
    },

    async livePreviews() {
      document.querySelector("dialog")?.close();
      await app.ui.settings.setSettingValueAsync("Comfy.Execution.PreviewMethod", "latent2rgb");
      await app.ui.settings.setSettingValueAsync("VHS.LatentPreview", true);
      clear();
      const checkpoint = add("CheckpointLoaderSimple");
      const text = add("CLIPTextEncode", { text: "red" });
      const latent = add("EmptyLatentImage", { width: 64, height: 64, batch_size: 24 });
      const sampler = add("KSampler", { steps: 2, cfg: 1 });
      checkpoint.connect(1, text, "clip");
      const sources = { model: checkpoint, positive: text, negative: text, latent_image: latent };
      for (const [input, source] of Object.entries(sources)) source.connect(0, sampler, input);
      const count = add("VHS_GetLatentCount"); // A workflow without any pack's nodes runs without the packs.
      sampler.connect(0, count, 0);
      count.connect(0, add("PreviewAny"), 0);
      const positions = new Set();
      api.socket.addEventListener("message", (/** @type {MessageEvent} */ { data }) => {
        const frame = data instanceof ArrayBuffer && new DataView(data);
        if (frame && frame.getUint32(0) === 1 && frame.getUint32(8) === 1) positions.add(frame.getUint32(12));
      });
      await run();

      clear();
      const preview = add("FastPreview", { format: "JPEG" });
      add("EmptyImage", { width: 96, height: 64, color: 0x3366cc }).connect(0, preview, 0);
      preview.pos = [700, 0];
      await run();
      const image = await until("the Fast Preview image", () => preview.imgs?.[0]);
      return { "latent preview frames": positions.size, "Fast Preview": `${image.width}x${image.height}` };
    },
  };
})();
