// Comfy's own SDK for TypeScript, @comfyorg/sdk: the same as comfy-sdk.py.
process.env.COMFY_BASE_URL = process.env.WORKSHOP;
const { Comfy } = await import(process.env.NODE_MODULES + "/node_modules/@comfyorg/sdk/dist/index.js");

const comfy = new Comfy({ apiKey: process.env.TOKEN });
const workflow = comfy.workflows.fromJson({
  1: { class_type: "LoadImage", inputs: { image: "" } },
  9: { class_type: "SaveImage", inputs: { images: ["1", 0], filename_prefix: "ts" } },
});
workflow.setInput("1", "image", comfy.assets.fromFile(process.argv[2]));
const job = await comfy.submit(workflow);
let events = 0;
for await (const event of job.events()) events += event ? 1 : 0;
if (events < 2) throw new Error("it heard nothing of its job");
await job.result();
await job.getOutputs("9")[0].toFile(process.argv[3]);
process.exit(0); // its connections stay open for half a minute
