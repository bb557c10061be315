package workspace_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/fasthttp/websocket"

	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
)

// waiters plays the self-check's asynchronous nodes for a machine, with at most one fault.
type waiters struct {
	fault     string
	socket    *websocket.Conn
	name, key string // of the node that was left waiting last
}

func (w *waiters) connect(t *testing.T, response http.ResponseWriter, r *http.Request) {
	socket, err := new(websocket.Upgrader).Upgrade(response, r, nil)
	if err != nil {
		t.Error(err)
		return
	}
	t.Cleanup(func() { _ = socket.Close() })
	w.socket = socket
	w.send(t, websocket.TextMessage, []byte(`{"type": "status", "data": {}}`))
}

func (w *waiters) send(t *testing.T, kind int, message []byte) {
	if err := w.socket.WriteMessage(kind, message); err != nil {
		t.Error(err)
	}
}

// play reports whether the request was a prompt with such nodes.
func (w *waiters) play(m *machine, r *http.Request) bool {
	var asked struct {
		ID     string            `json:"prompt_id"`
		Extra  map[string]string `json:"extra_data"`
		Prompt map[string]struct{ Inputs struct{ Name, Ending string } }
	}
	if err := json.NewDecoder(r.Body).Decode(&asked); err != nil {
		m.t.Error(err)
	}
	failure := func(outputs any) map[string]any {
		return map[string]any{"history": map[string]any{
			"prompt": []any{1, asked.ID, struct{}{}, struct{}{}, []string{}}, "outputs": map[string]any{"2": outputs},
			"status": map[string]any{"status_str": "error", "completed": false, "messages": []any{}},
		}}
	}
	if late := asked.Prompt["2"].Inputs; late.Ending == "late" {
		w.name, w.key = late.Name, asked.Extra["api_key_comfy_org"]
		write(m.t, m.job("output/"+w.name), w.name)
		switch w.fault {
		case "ignores Stop":
			write(m.t, m.job("output/"+w.name+".finished"), "")
		case "key in history":
			m.report = failure(map[string]string{"key": w.key})
		case "won't end":
			m.report = map[string]any{"still_running": true}
		}
		return true
	}
	if asked.Prompt["1"].Inputs.Ending != "success" {
		return false
	}
	w.send(m.t, websocket.BinaryMessage, events.NewText(w.name, w.key).Raw) // A worker drops what precedes a job's start.
	w.send(m.t, websocket.TextMessage, events.ExecutionStart(asked.ID, 0).Encode())
	switch w.fault {
	case "file":
		write(m.t, m.job("output/"+w.name), w.name)
	case "text":
		w.send(m.t, websocket.BinaryMessage, events.NewText("2", w.name).Raw)
	case "key":
		w.send(m.t, websocket.BinaryMessage, events.NewText("1", w.key).Raw)
	case "stops the next":
		m.report = failure(struct{}{})
	}
	w.send(m.t, websocket.TextMessage, []byte(`{"type": "executing", "data": {"node": null, "prompt_id": "`+asked.ID+`"}}`))
	return true
}

func TestTheSelfCheckFindsWhatOutlivesAJob(t *testing.T) {
	for fault, want := range map[string]string{
		"file":           "wrote a file into the next user's job",
		"text":           "sent text to the next user",
		"key":            "received the previous user's Comfy.org key",
		"key in history": "key appeared in its history",
		"ignores Stop":   "ran to its end after Stop",
		"stops the next": "also stopped the next",
		"won't end":      "kept running after it was cancelled",
	} {
		t.Run(fault, func(t *testing.T) {
			m := newMachine(t, "")
			m.waiters.fault = fault
			failed, ok := errors.AsType[*workspace.CheckError](m.restart())
			if !ok || !strings.Contains(failed.Reason, want) || m.Checked() {
				t.Errorf("got %v, want %q", failed, want)
			}
		})
	}
}

func TestANodeThatOutlivesItsJobKeepsItsFolderUntilARestart(t *testing.T) {
	m := started(t)
	j := m.prepare("ann", `{}`, map[string]string{"marker": "ann's"})
	must(t, j.Begin(t.Context()))
	m.set(func() { m.report = map[string]any{"still_running": true} })
	if err := j.End(t.Context()); err == nil {
		t.Error("the job ended")
	}
	if err := m.prepare("bob", `{}`, nil).Begin(t.Context()); !errors.Is(err, workspace.ErrStuck) || read(m.job("input/marker")) != "ann's" {
		t.Errorf("the next job got %v, want ErrStuck and no swap", err)
	}
	must(t, m.restart())
	must(t, m.prepare("bob", `{}`, nil).Begin(t.Context()))
}
