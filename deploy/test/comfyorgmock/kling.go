package comfyorgmock

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// klingRates holds Kling 3's dollars per second, by mode (720p, 1080p and 4K) and sound.
var klingRates = map[string]map[string]float64{
	"std": {"off": 0.084, "on": 0.126},
	"pro": {"off": 0.112, "on": 0.168},
	"4k":  {"off": 0.42, "on": 0.42},
}

func (m *Mock) createVideo(w http.ResponseWriter, r *http.Request) {
	var req struct {
		Model                         string `json:"model_name"`
		Prompt, Mode, Sound, Duration string
		Storyboards                   []struct{ Prompt string } `json:"multi_prompt"`
	}
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		badRequest(w, err.Error())
		return
	}
	seconds, _ := strconv.Atoi(req.Duration)
	rate := klingRates[req.Mode][req.Sound]
	if req.Model != "kling-v3" || rate == 0 || seconds < 3 || seconds > 15 {
		badRequest(w, "unsupported model, mode, sound or duration")
		return
	}
	for _, s := range req.Storyboards {
		req.Prompt = strings.TrimPrefix(req.Prompt+"\n"+s.Prompt, "\n")
	}
	if id, t := m.accept(w, r, Charge{Model: req.Model, Prompt: req.Prompt, Dollars: rate * float64(seconds)}, seconds); t != nil {
		reply(w, http.StatusOK, object{"code": 0, "data": object{"task_id": id, "task_status": "submitted"}})
	}
}

func (m *Mock) pollVideo(w http.ResponseWriter, r *http.Request) {
	t, id := m.find(r), r.PathValue("id")
	if t == nil || t.Key != keyOf(r) {
		http.NotFound(w, r)
		return
	}
	if _, after, fails := strings.Cut(t.Prompt, PollFails); fails {
		status, _ := strconv.Atoi(after) // A test's mistake makes the handler panic.
		reply(w, status, object{"message": "refused"})
		return
	}
	data := object{"task_id": id}
	switch {
	case t.refused:
		data["task_status"], data["task_status_msg"] = "failed", "The prompt did not pass content review."
	case t.held():
		data["task_status"] = "processing"
	default:
		data["task_status"], data["task_result"] = "succeed", object{"videos": []object{{"url": m.URL + "/videos/" + id}}}
	}
	reply(w, http.StatusOK, object{"code": 0, "data": data})
}

// downloadVideo serves a silent clip of the requested length, at 320 by 180 whatever the resolution.
func (m *Mock) downloadVideo(w http.ResponseWriter, r *http.Request) {
	t := m.find(r)
	if t == nil || t.refused || t.held() || strings.Contains(t.Prompt, DownloadFails) {
		http.NotFound(w, r)
		return
	}
	path := filepath.Join(m.t.TempDir(), "clip.mp4")
	source := fmt.Sprintf("color=c=0x%02x%02x%02x:s=320x180:r=24:d=%d", t.Colour.R, t.Colour.G, t.Colour.B, t.seconds)
	ffmpeg := exec.CommandContext(r.Context(), "ffmpeg", "-v", "error", "-f", "lavfi", "-i", source,
		"-threads", "1", "-c:v", "libx264", "-preset", "ultrafast", "-pix_fmt", "yuv420p", path)
	if out, err := ffmpeg.CombinedOutput(); err != nil {
		badRequest(w, fmt.Sprintf("ffmpeg: %v: %s", err, out))
		return
	}
	m.markFetched(t)
	http.ServeFile(w, r, path)
}
