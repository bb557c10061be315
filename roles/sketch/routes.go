package sketch

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"

	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/sketch/nodes"
)

// routes is the one table of the server. As in ComfyUI each path is also served
// below /api; those that begin with /internal or /api are served as they stand.
func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	table := map[string]http.HandlerFunc{
		"GET /ws":                         s.getSocket,
		"GET /system_stats":               s.getSystemStats,
		"GET /features":                   s.getFeatures,
		"GET /object_info":                s.getObjectInfo,
		"GET /object_info/{class}":        s.getClassInfo,
		"GET /prompt":                     s.getPrompt,
		"POST /prompt":                    s.postPrompt,
		"GET /queue":                      s.getQueue,
		"POST /queue":                     s.postQueue,
		"GET /history":                    s.getHistory,
		"GET /history/{id}":               s.getHistoryOf,
		"POST /history":                   s.postHistory,
		"POST /interrupt":                 s.postInterrupt,
		"POST /free":                      s.postFree,
		"GET /view":                       s.getView,
		"POST /upload/image":              s.postUpload,
		"GET /users":                      constant(`{"storage":"server","migrated":true}`),
		"GET /settings":                   s.getSettings,
		"GET /settings/{id}":              s.getSetting,
		"POST /settings":                  s.postSettings,
		"POST /settings/{id}":             s.postSetting,
		"GET /extensions":                 constant(`[]`),
		"GET /embeddings":                 constant(`[]`),
		"GET /models":                     listModelFolders,
		"GET /models/{folder}":            listModels,
		"GET /experiment/models":          listExperimentFolders,
		"GET /experiment/models/{folder}": listModels,
		"GET /i18n":                       constant(`{}`),
		"GET /global_subgraphs":           constant(`{}`),
		"GET /global_subgraphs/{id}":      constant(`null`),
		"GET /node_replacements":          constant(`{}`),
		"GET /workflow_templates":         constant(`{}`),
		"GET /internal/logs":              s.getLogs,
		"GET /internal/logs/raw":          s.getRawLogs,
		"PATCH /internal/logs/subscribe":  accepted,
		"GET /internal/folder_paths":      constant(`{}`),
		"GET /internal/files/{folder}":    s.getFiles,
		"GET /api/jobs":                   s.getJobs,
		"GET /api/jobs/{id}":              s.getJob,
		"POST /api/jobs/{id}/cancel":      s.postCancel,
		"POST /api/jobs/cancel":           s.postCancelMany,
	}
	if s.cfg.Workspaces {
		table["POST /comfyume/begin"] = s.postBegin
		table["POST /comfyume/end"] = s.postEnd
		table["GET /comfyume/web"] = constant(`{"files":[]}`)
	}
	for pattern, h := range table {
		method, path, _ := strings.Cut(pattern, " ")
		mux.HandleFunc(method+" "+path, h)
		if !strings.HasPrefix(path, "/internal/") && !strings.HasPrefix(path, "/api/") {
			mux.HandleFunc(method+" /api"+path, h)
		}
	}
	return s.counted(noPages(mux))
}

// noPages refuses what another site's page asks for in the browser of somebody
// who sits at this machine: also a page whose name leads here by now. Who works
// with a ComfyUI knows it by its address in figures, or as localhost.
func noPages(next http.Handler) http.Handler {
	next = http.NewCrossOriginProtection().Handler(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if name, _, err := net.SplitHostPort(host); err == nil {
			host = name
		}
		if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err != nil && host != "localhost" {
			http.Error(w, "this server only accepts requests addressed to an IP address or localhost", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// counted lets Run wait for requests, and bounds their bodies.
func (s *Server) counted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.requests.enter() {
			return // the server is closing and has cut the connection
		}
		defer s.requests.leave()
		r.Body = http.MaxBytesReader(w, r.Body, s.cfg.MaxUpload)
		next.ServeHTTP(w, r)
	})
}

// gate lets Run wait for requests that are being answered.
type gate struct {
	mu     sync.Mutex
	closed bool
	wg     sync.WaitGroup
}

func (g *gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.wg.Add(1)
	return true
}

func (g *gate) leave() { g.wg.Done() }

func (g *gate) close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.wg.Wait()
}

// constant answers what this server has none of.
func constant(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, http.StatusOK, []byte(body)) }
}

func accepted(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) }

func writeJSON(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(body) // the client has gone; there is nobody to tell
}

// writeValue writes a value of our own making.
func writeValue(w http.ResponseWriter, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	writeJSON(w, http.StatusOK, body)
}

// readBody reads a whole body; it has answered when ok is false.
func readBody(w http.ResponseWriter, r *http.Request) (body []byte, ok bool) {
	body, err := io.ReadAll(r.Body)
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		writeTooLarge(w, tooLarge.Limit)
		return nil, false
	case err != nil:
		w.WriteHeader(http.StatusBadRequest)
		return nil, false
	}
	return body, true
}

// writeTooLarge sends ComfyUI's response to a request over --max-upload-size.
func writeTooLarge(w http.ResponseWriter, limit int64) {
	http.Error(w, fmt.Sprintf("Maximum request body size %d exceeded.", limit), http.StatusRequestEntityTooLarge)
}

// readObject reads a JSON object; ComfyUI answers 500 to anything else.
func readObject(w http.ResponseWriter, r *http.Request) (rawjson.Object, bool) {
	body, ok := readBody(w, r)
	if !ok {
		return nil, false
	}
	o, err := rawjson.ParseObject(body)
	if err != nil {
		http.Error(w, "500 Internal Server Error", http.StatusInternalServerError)
		return nil, false
	}
	return o, true
}

// features is what this server tells clients and what they may build on.
func (s *Server) features() map[string]any {
	return map[string]any{"supports_preview_metadata": true, "max_upload_size": s.cfg.MaxUpload, "node_replacements": true, "assets": false}
}

func (s *Server) getFeatures(w http.ResponseWriter, _ *http.Request) { writeValue(w, s.features()) }

func (s *Server) getSocket(w http.ResponseWriter, r *http.Request) {
	s.hub.serve(w, r, s.features(), func(id string) []events.Message {
		out := []events.Message{events.Status(s.queue.remaining(), id)}
		if node := s.exec.lastNode(); node != "" && s.queue.runs(id) {
			// ComfyUI names no prompt here, and neither may what imitates it.
			out = append(out, events.Message{Type: events.TypeExecuting, Data: json.RawMessage(`{"node":` + string(rawjson.Quote(node)) + `}`)})
		}
		return out
	})
}

// objectInfo is what object_info says now.
func (s *Server) objectInfo(classes *nodes.Library) *workflow.ObjectInfo {
	files, err := s.studio.Folders.List("input")
	if err != nil {
		s.log.Warn("could not list the input folder", "err", err)
	}
	info, err := classes.Offering(files)
	if err != nil { // LoadImage is in the library, so this cannot be
		s.log.Error("could not add input files to the node definitions", "err", err)
		return classes.Info
	}
	return info
}

func (s *Server) getObjectInfo(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, s.objectInfo(s.library()).Marshal())
}

func (s *Server) getClassInfo(w http.ResponseWriter, r *http.Request) {
	class, ok := s.objectInfo(s.library()).Class(r.PathValue("class"))
	if !ok {
		writeJSON(w, http.StatusOK, []byte("{}"))
		return
	}
	writeJSON(w, http.StatusOK, workflow.NewObjectInfo(class).Marshal())
}

func (s *Server) getSettings(w http.ResponseWriter, _ *http.Request) { writeValue(w, s.settings.all()) }

func (s *Server) getSetting(w http.ResponseWriter, r *http.Request) {
	value, ok := s.settings.all()[r.PathValue("id")]
	if !ok {
		value = json.RawMessage("null")
	}
	writeJSON(w, http.StatusOK, value)
}

func (s *Server) postSettings(w http.ResponseWriter, r *http.Request) {
	o, ok := readObject(w, r)
	if !ok {
		return
	}
	values := map[string]json.RawMessage{}
	for _, f := range o {
		values[f.Key] = f.Value
	}
	s.settings.merge(values)
}

func (s *Server) postSetting(w http.ResponseWriter, r *http.Request) {
	body, ok := readBody(w, r)
	if !ok {
		return
	}
	if !json.Valid(body) {
		http.Error(w, "500 Internal Server Error", http.StatusInternalServerError)
		return
	}
	s.settings.merge(map[string]json.RawMessage{r.PathValue("id"): body})
}

func (s *Server) getLogs(w http.ResponseWriter, _ *http.Request) { writeValue(w, s.lines.text()) }

func (s *Server) getRawLogs(w http.ResponseWriter, _ *http.Request) {
	writeValue(w, map[string]any{"entries": s.lines.copy(), "size": map[string]int{"cols": 80, "rows": 24}})
}

// query reads a whole number; ok is false for anything that is not one.
func query(v url.Values, name string, absent int) (n int, ok bool) {
	if !v.Has(name) {
		return absent, true
	}
	return number(v.Get(name))
}
