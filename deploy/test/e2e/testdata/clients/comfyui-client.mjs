// @stable-canvas/comfyui-client, for Node and browsers.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { createRequire } from "node:module";

const { Client } = createRequire(process.env.NODE_MODULES + "/")("@stable-canvas/comfyui-client");
const client = new Client({ api_host: process.env.LOCAL.replace("http://", ""), WebSocket, fetch });
await client.connect();
const prompt = {
  1: { class_type: "EmptyImage", inputs: { width: 16, height: 16, batch_size: 1, color: 0x0a141e } },
  9: { class_type: "SaveImage", inputs: { images: ["1", 0], filename_prefix: "npm" } },
};
if (process.env.SKETCH) { // adds progress and previews
  prompt[5] = { class_type: "SketchSlow", inputs: { image: ["1", 0], seconds: 0.5, steps: 2, seed: 1 } };
  prompt[9].inputs.images = ["5", 0];
}
// The test has paused the queue. Resume it once the client has read the job's ID.
const queuePrompt = client.queuePrompt.bind(client);
client.queuePrompt = async (...args) => {
  const reply = await queuePrompt(...args);
  execFileSync(process.env.AGENT, ["queue", "resume", "--state-dir", process.env.AGENT_STATE]);
  return reply;
};
const { images } = await client.enqueue(prompt);
const saved = images.find((i) => !(i.data instanceof ArrayBuffer)); // the others are previews
const answer = await fetch(saved.data ?? saved.url);
writeFileSync(process.argv[3], new Uint8Array(await answer.arrayBuffer()));
client.close();
process.exit(0);
