//go:build real

package e2e_test

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// jobDeadline is reached only by a job that hangs.
const jobDeadline = 5 * time.Minute

// nodeInputs are the inputs of a node in a prompt.
type nodeInputs = map[string]any

// endedJob is a history entry. Packs put any kind of value into their outputs.
type endedJob struct {
	Prompt  []any
	Outputs map[string]map[string]any
	Status  struct {
		Result   string `json:"status_str"`
		Messages []any
	}
}

// text returns the text that a node shows.
func (j endedJob) text(node string) string {
	lines, _ := j.Outputs[node]["text"].([]any)
	return fmt.Sprint(lines...)
}

// submitJob queues a prompt. If the prompt is refused, it returns the answer as an error.
func submitJob(c *e2e.Client, graph e2e.Graph, clientID string) (id string, err error) {
	id = newPromptID()
	code, _, body, err := c.Do("POST", "/prompt", map[string]any{"prompt": graph, "prompt_id": id, "client_id": clientID})
	if err == nil && code != http.StatusOK {
		err = fmt.Errorf("the prompt was refused with status %d: %s", code, body)
	}
	return id, err
}

func mustSubmitJob(t *testing.T, c *e2e.Client, graph e2e.Graph, clientID string) string {
	t.Helper()
	id, err := submitJob(c, graph, clientID)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func newPromptID() string {
	now := time.Now()
	return fmt.Sprintf("%08x-0000-4000-8000-%012x", now.Unix(), now.Nanosecond())
}

func awaitJob(t *testing.T, c *e2e.Client, id string) endedJob {
	t.Helper()
	var history map[string]endedJob
	e2e.Until(t, jobDeadline, "the job has ended", func() bool {
		c.JSON(t, "GET", "/history/"+id, nil, &history)
		return len(history) > 0
	})
	return history[id]
}

func awaitSuccess(t *testing.T, c *e2e.Client, id string) endedJob {
	t.Helper()
	job := awaitJob(t, c, id)
	if job.Status.Result != "success" {
		t.Fatalf("the job failed: %.3000s", fmt.Sprint(job.Status.Messages))
	}
	return job
}

func runSuccessfully(t *testing.T, c *e2e.Client, graph e2e.Graph) endedJob {
	t.Helper()
	return awaitSuccess(t, c, mustSubmitJob(t, c, graph, ""))
}

func awaitEmptyQueue(t *testing.T, c *e2e.Client) {
	t.Helper()
	e2e.Until(t, jobDeadline, "the queue is empty", func() bool {
		var queue struct {
			Running []any `json:"queue_running"`
			Pending []any `json:"queue_pending"`
		}
		c.JSON(t, "GET", "/queue", nil, &queue)
		return len(queue.Running)+len(queue.Pending) == 0
	})
}

// openSocket returns a socket that is subscribed to the events of the returned client ID.
func openSocket(t *testing.T, c *e2e.Client) (*e2e.Socket, string) {
	t.Helper()
	clientID := newPromptID()
	socket := c.Socket(t, clientID)
	if _, err := socket.Next(jobDeadline); err != nil {
		t.Fatal(err)
	}
	return socket, clientID
}

// deliveredFile is a result in a user's takes.
type deliveredFile struct {
	e2e.Image
	job       string
	gpuMillis int64
}

// deliveredFiles lists every file of a user's takes, including each frame of a sequence and companion files.
func deliveredFiles(t *testing.T, c *e2e.Client) (files []deliveredFile) {
	t.Helper()
	var list struct {
		Takes []struct {
			File       e2e.Image
			Job        string
			GPUMillis  int64 `json:"gpu_ms"`
			Sequence   *struct{ Files []string }
			Companions []string
		}
	}
	c.JSON(t, "GET", "/workshop/takes", nil, &list)
	for _, take := range list.Takes {
		names := []string{take.File.Filename}
		if take.Sequence != nil {
			names = take.Sequence.Files
		}
		for _, name := range append(names, take.Companions...) {
			take.File.Filename = name
			files = append(files, deliveredFile{take.File, take.Job, take.GPUMillis})
		}
	}
	return files
}

// fileAt converts a path such as input/seq/a.png.
func fileAt(location string) e2e.Image {
	area, rest, _ := strings.Cut(location, "/")
	folder, name := path.Split(rest)
	return e2e.Image{Type: area, Subfolder: strings.TrimSuffix(folder, "/"), Filename: name}
}

// viewFile returns a file's content, or nil if there is no such file.
func viewFile(t *testing.T, c *e2e.Client, file e2e.Image) []byte {
	t.Helper()
	code, _, content, err := c.Do("GET", file.Path(), nil)
	if err != nil || code != http.StatusOK && code != http.StatusNotFound {
		t.Fatalf("GET %s answered %d, %v", file.Path(), code, err)
	}
	if code == http.StatusNotFound {
		return nil
	}
	return content
}

func uploadInputs(t *testing.T, c *e2e.Client, files map[string][]byte) {
	t.Helper()
	for name, content := range files {
		file := fileAt("input/" + name)
		uploadTo(t, c, file.Subfolder, file.Filename, content)
	}
}

func uploadOwnModel(t *testing.T, c *e2e.Client, folder, name string, model []byte) {
	t.Helper()
	var upload struct{ ID string }
	c.JSON(t, "POST", "/workshop/uploads", map[string]any{"name": name, "size": len(model), "folder": folder}, &upload)
	c.JSON(t, "PUT", "/workshop/uploads/"+upload.ID+"?at=0", model, nil)
	c.JSON(t, "POST", "/workshop/uploads/"+upload.ID+"/finish", "{}", nil)
}

// tensorFile is a safetensors file with one tensor.
func tensorFile(t *testing.T, name, shape string, values []float32) []byte {
	t.Helper()
	data, err := binary.Append(nil, binary.LittleEndian, values)
	if err != nil {
		t.Fatal(err)
	}
	return weightstest.File(fmt.Sprintf("%-120s", fmt.Sprintf(`{%q:{"dtype":"F32","shape":[%s],"data_offsets":[0,%d]}}`, name, shape, len(data))), data)
}

// tintLoRA makes the tiny checkpoint's images red, green or blue, for channel 0, 1 or 2.
func tintLoRA(t *testing.T, channel int) []byte {
	t.Helper()
	bias := []float32{0.4, 0.4, 0.4, 0}
	bias[channel] = -0.4
	return tensorFile(t, "diffusion_model.out.2.diff_b", "4", bias)
}

// samplingGraph samples the tiny checkpoint. Node "model", if the caller replaces it, supplies the
// model, and node "image" returns the result.
func samplingGraph(text string, seed int) e2e.Graph {
	return e2e.Graph{
		"checkpoint": graphNode("CheckpointLoaderSimple", nodeInputs{"ckpt_name": "tiny.safetensors"}),
		"model":      graphNode("LoraLoaderModelOnly", nodeInputs{"model": e2e.Link("checkpoint", 0), "lora_name": "darken.safetensors", "strength_model": 0.1}),
		"text":       graphNode("CLIPTextEncode", nodeInputs{"clip": e2e.Link("checkpoint", 1), "text": text}),
		"latent":     graphNode("EmptyLatentImage", nodeInputs{"width": 64, "height": 64, "batch_size": 1}),
		"sampler": graphNode("KSampler", nodeInputs{
			"model": e2e.Link("model", 0), "positive": e2e.Link("text", 0), "negative": e2e.Link("text", 0), "latent_image": e2e.Link("latent", 0),
			"seed": seed, "steps": 2, "cfg": 1, "sampler_name": "euler", "scheduler": "simple", "denoise": 1,
		}),
		"image": graphNode("VAEDecode", nodeInputs{"samples": e2e.Link("sampler", 0), "vae": e2e.Link("checkpoint", 2)}),
	}
}

// withNode adds or replaces a node, and returns the graph.
func withNode(graph e2e.Graph, id, class string, inputs nodeInputs) e2e.Graph {
	graph[id] = graphNode(class, inputs)
	return graph
}
