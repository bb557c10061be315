package comfyorgmock

import (
	"encoding/json"
	"io"
	"net/http"
)

// serveMeshy adds Meshy's text to model. ComfyUI 0.33 calls it through the proxy, and 0.50 through the model router.
func (m *Mock) serveMeshy(mux *http.ServeMux) {
	const proxy, router = "/proxy/meshy/openapi/v2/text-to-3d", "/v2/models/meshy/{model}/requests"
	mux.HandleFunc("POST "+proxy, authenticated(m.createModel("result")))
	mux.HandleFunc("POST "+router, authenticated(m.createModel("request_id")))
	mux.HandleFunc("GET "+proxy+"/{id}", m.describeModel(func(id string, t *task) object {
		return object{"id": id, "type": "text-to-3d-preview", "status": t.status("SUCCEEDED"), "thumbnail_url": "", "model_urls": m.modelURLs(id)}
	}))
	mux.HandleFunc("GET "+router+"/{id}/status", m.describeModel(func(_ string, t *task) object {
		return object{"status": t.status("COMPLETED")}
	}))
	mux.HandleFunc("GET "+router+"/{id}", m.describeModel(func(id string, _ *task) object {
		return object{"id": id, "output": object{"model_urls": m.modelURLs(id)}}
	}))
	mux.HandleFunc("GET /models/{id}/{format}", m.downloadModel)
}

func (t *task) status(finished string) string {
	if t.held() {
		return "IN_PROGRESS"
	}
	return finished
}

func (m *Mock) modelURLs(id string) object {
	return object{"glb": m.URL + "/models/" + id + "/glb", "fbx": m.URL + "/models/" + id + "/fbx"}
}

// createModel answers with the new task's ID in the named field.
func (m *Mock) createModel(idField string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var req struct{ Prompt string }
		if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
			badRequest(w, err.Error())
			return
		}
		if id, t := m.accept(w, r, Charge{Model: "meshy", Prompt: req.Prompt, Dollars: 0.8}, 0); t != nil {
			reply(w, http.StatusOK, object{idField: id})
		}
	}
}

func (m *Mock) describeModel(describe func(id string, t *task) object) http.HandlerFunc {
	return authenticated(func(w http.ResponseWriter, r *http.Request) {
		t := m.find(r)
		if t == nil || t.Key != keyOf(r) {
			http.NotFound(w, r)
			return
		}
		reply(w, http.StatusOK, describe(r.PathValue("id"), t))
	})
}

// downloadModel serves the prompt in place of a model.
func (m *Mock) downloadModel(w http.ResponseWriter, r *http.Request) {
	t := m.find(r)
	if t == nil || t.held() {
		http.NotFound(w, r)
		return
	}
	m.markFetched(t)
	_, _ = io.WriteString(w, t.Prompt) // The client may have been stopped.
}
