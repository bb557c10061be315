//go:build e2e

package e2e_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/abema/go-mp4"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/sketch"
)

// Sketch and a real ComfyUI pass the same checks, so sketch cannot hide a missing setting.
func TestSketchContract(t *testing.T) { checkContract(t, startPlainSketch) }

func checkContract(t *testing.T, start func(t *testing.T, args ...string) *e2e.Client) {
	const overDefaultLimit = 101 << 20
	t.Run("defaults", func(t *testing.T) {
		c := start(t)
		checkPreviews(t, c, map[string]int{"": 0, "default": 0, "unknown": 0, "auto": previewSteps, "latent2rgb": previewSteps})
		code, body := uploadStream(t, c, "large.mp4", paddedMP4(nil, overDefaultLimit))
		if code != http.StatusRequestEntityTooLarge || !strings.HasPrefix(body, "Maximum request body size 104857600 exceeded") {
			t.Errorf("an upload over 100 MiB got %d %q", code, body)
		}
		checkVideo(t, c)
	})
	t.Run("the agent's arguments", func(t *testing.T) {
		c := start(t, comfyui.Arguments(nil)...)
		checkPreviews(t, c, map[string]int{"": previewSteps, "default": previewSteps, "none": 0})
		if code, body := uploadStream(t, c, "large.mp4", paddedMP4(nil, overDefaultLimit)); code != http.StatusOK {
			t.Errorf("an upload over 100 MiB got %d %q", code, body)
		}
		if limit := uploadLimit(t, c); limit <= 10e9 {
			t.Errorf("the upload limit of %d bytes does not cover 10 GB", limit)
		}
	})
	t.Run("the administrator's arguments win", func(t *testing.T) {
		c := start(t, comfyui.Arguments([]string{"--preview-method=none", "--max-upload-size", "1.5"})...)
		checkPreviews(t, c, map[string]int{"": 0})
		if limit := uploadLimit(t, c); limit != 3<<19 {
			t.Errorf("the upload limit is %d bytes, want 1.5 MiB", limit)
		}
	})
}

const previewSteps = 3

// checkPreviews runs one job for each preview_method ("" sends none) and counts its previews.
func checkPreviews(t *testing.T, c *e2e.Client, want map[string]int) {
	t.Helper()
	colour := 0 // differs for each job, to avoid the cache
	for method, count := range want {
		colour++
		if got := countPreviews(t, c, e2e.Slow(colour, 16, 0, previewSteps), method); got != count {
			t.Errorf("preview_method %q gave %d previews, want %d", method, got, count)
		}
	}
}

func countPreviews(t *testing.T, c *e2e.Client, graph e2e.Graph, method string) int {
	t.Helper()
	extra := map[string]any{}
	if method != "" {
		extra["preview_method"] = method
	}
	_, messages := runToEnd(t, c, graph, extra)
	return strings.Count(e2e.Types(messages), "binary")
}

// runToEnd submits a graph and returns its id and every message up to its last.
func runToEnd(t *testing.T, c *e2e.Client, graph e2e.Graph, extraData map[string]any) (string, []e2e.Message) {
	t.Helper()
	clientID := fmt.Sprint("tab-", time.Now().UnixNano())
	socket := c.Socket(t, clientID)
	if _, err := socket.Next(time.Minute); err != nil { // the first message confirms the subscription
		t.Fatal(err)
	}
	var accepted struct {
		ID string `json:"prompt_id"`
	}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph, "client_id": clientID, "extra_data": extraData}, &accepted)
	return accepted.ID, socket.UntilEnd(t, accepted.ID, 10*time.Minute)
}

// savedVideo runs a graph whose node "9" saves a video, and returns that node's output and the file.
func savedVideo(t *testing.T, c *e2e.Client, graph e2e.Graph) (output string, file []byte) {
	t.Helper()
	id, _ := runToEnd(t, c, graph, map[string]any{"extra_pnginfo": map[string]any{"workflow": map[string]any{"id": "embedded-workflow"}}})
	var entries map[string]e2e.Entry
	c.JSON(t, "GET", "/history/"+id, nil, &entries)
	if status := entries[id].Status; status.Str != "success" {
		t.Fatalf("the job ended with %+v", status)
	}
	var raw map[string]struct{ Outputs map[string]json.RawMessage }
	c.JSON(t, "GET", "/history/"+id, nil, &raw)
	var compact bytes.Buffer
	if err := json.Compact(&compact, raw[id].Outputs["9"]); err != nil {
		t.Fatal(err)
	}
	return compact.String(), c.Fetch(t, entries[id], "9")
}

// loadAndSave is a graph that saves an uploaded video again.
func loadAndSave(name string) e2e.Graph {
	graph := e2e.Video(0, 0, 0, 1, "copy")
	return e2e.Graph{"4": {Class: "LoadVideo", Inputs: map[string]any{"file": name}}, "9": graph["9"]}
}

func checkVideo(t *testing.T, c *e2e.Client) {
	t.Helper()
	output, file := savedVideo(t, c, e2e.Video(0x2060c0, 64, 12, 24, "video/shot"))
	// ComfyUI 0.40 and later also describe the file.
	output = strings.Replace(output, `,"metadata":{"kind":"video","width":64,"height":64,"duration":0.5,"fps":24.0,"frame_count":12}`, "", 1)
	if want := `{"images":[{"filename":"shot_00001_.mp4","subfolder":"video","type":"output"}],"animated":[true]}`; output != want {
		t.Errorf("SaveVideo's output is %s, want %s", output, want)
	}
	const want = "H.264 64x64, 12 frames, 0.50 s; AAC, 2 channels, 48000 Hz"
	if got := describeMP4(t, file); got != want {
		t.Errorf("the video is %q, want %q", got, want)
	}
	if !bytes.Contains(file, []byte("embedded-workflow")) || !bytes.Contains(file, []byte("CreateVideo")) {
		t.Error("the video does not contain its workflow and prompt")
	}
	if code, body := uploadStream(t, c, "clip.mp4", bytes.NewReader(file)); code != http.StatusOK {
		t.Fatalf("upload: %d %s", code, body)
	}
	if _, file := savedVideo(t, c, loadAndSave("clip.mp4")); describeMP4(t, file) != want {
		t.Errorf("the loaded video is %q, want %q", describeMP4(t, file), want)
	}
}

func describeMP4(t *testing.T, file []byte) string {
	t.Helper()
	info, err := mp4.Probe(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	var tracks []string
	for _, track := range info.Tracks {
		switch {
		case track.AVC != nil:
			seconds := float64(track.Duration) / float64(track.Timescale)
			tracks = append(tracks, fmt.Sprintf("H.264 %dx%d, %d frames, %.2f s", track.AVC.Width, track.AVC.Height, len(track.Samples), seconds))
		case track.MP4A != nil:
			tracks = append(tracks, fmt.Sprintf("AAC, %d channels, %d Hz", track.MP4A.ChannelCount, track.Timescale))
		}
	}
	return strings.Join(tracks, "; ")
}

func uploadLimit(t *testing.T, c *e2e.Client) int64 {
	t.Helper()
	var features struct {
		Limit float64 `json:"max_upload_size"`
	}
	c.JSON(t, "GET", "/features", nil, &features)
	return int64(features.Limit)
}

// paddedMP4 appends a free box of the given size to an MP4 file, which stays valid.
func paddedMP4(file []byte, size uint32) io.Reader {
	header := []byte{byte(size >> 24), byte(size >> 16), byte(size >> 8), byte(size), 'f', 'r', 'e', 'e'}
	return io.MultiReader(bytes.NewReader(slices.Concat(file, header)), io.LimitReader(zeroReader{}, int64(size)-8))
}

type zeroReader struct{}

func (zeroReader) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// uploadStream posts a file without holding it in memory, and returns the response.
func uploadStream(t *testing.T, c *e2e.Client, name string, content io.Reader) (int, string) {
	t.Helper()
	var head bytes.Buffer
	form := multipart.NewWriter(&head)
	if _, err := form.CreateFormFile("image", name); err != nil {
		t.Fatal(err)
	}
	tail := strings.NewReader("\r\n--" + form.Boundary() + "--\r\n")
	req, err := http.NewRequestWithContext(t.Context(), "POST", c.Base+"/upload/image", io.MultiReader(&head, content, tail))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", form.FormDataContentType())
	if c.User != "" {
		req.SetBasicAuth(c.User, c.Pass)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }() // It is only read.
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

// startPlainSketch runs sketch without an agent.
func startPlainSketch(t *testing.T, args ...string) *e2e.Client {
	t.Helper()
	server, err := sketch.New(sketch.Config{Dir: t.TempDir(), Args: args})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background()) // outlives agents that clean up first
	ended := make(chan error)
	go func() { ended <- server.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return &e2e.Client{Base: server.URL()}
}

// startPlainComfyUI runs a real ComfyUI with the contract's node pack and without an agent.
func startPlainComfyUI(t *testing.T, args ...string) *e2e.Client {
	t.Helper()
	base := t.TempDir()
	if err := os.CopyFS(filepath.Join(base, "custom_nodes"), os.DirFS("testdata/contract")); err != nil {
		t.Fatal(err)
	}
	return e2e.StartComfyUI(t, base, args...)
}
