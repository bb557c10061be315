package sketch

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"sync"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/sketch/nodes"
)

// hook implements the protocol of roles/gpu/internal/workspace/hook.py. The agent swaps a job's
// folder into Config.Dir, begins the job, posts its prompt and ends it. The contract test in that
// package runs against both implementations.
type hook struct {
	mu    sync.Mutex    // acquired before the queue's locks
	job   *workspaceJob // nil between jobs
	ended []string      // the IDs of recent jobs
}

const maxEndedJobs = 100

// workspaceJob is one job, from its begin request to its end request. It may run several prompts.
type workspaceJob struct {
	ID string `json:"id"`
	// Keys separate users' cached results, by node ID. Nodes with the key "" are shared.
	Keys map[string]string `json:"keys"`
	// Other is the key of any other node.
	Other     string `json:"other"`
	SelfCheck bool   `json:"self_check"`
	// ClearCaches drops all cached results after the job.
	ClearCaches bool `json:"clear_caches"`

	// Guarded by hook.mu.
	clientID string
	prompts  int
	closed   bool                // it failed, was interrupted or has reported its end
	files    map[string]bool     // in the workspace, when the last node finished
	written  map[string][]string // by node ID
}

// cacheKey returns the part of a node's signature that the nodes after it inherit.
func (j *workspaceJob) cacheKey(node string) string {
	if key, ok := j.Keys[node]; ok {
		return key
	}
	return j.Other
}

// library returns the node classes that a prompt may use now.
func (s *Server) library() *nodes.Library {
	s.hook.mu.Lock()
	defer s.hook.mu.Unlock()
	if j := s.hook.job; j != nil && j.SelfCheck {
		return s.selfCheckClasses
	}
	return s.classes
}

// readHookRequest decodes a request. It has responded if it returns false.
func readHookRequest(w http.ResponseWriter, r *http.Request, into any) bool {
	body, ok := readBody(w, r)
	if ok && json.Unmarshal(body, into) != nil {
		http.Error(w, "500 Internal Server Error", http.StatusInternalServerError)
		return false
	}
	return ok
}

// refuseIfBusy responds with a conflict while a prompt is waiting or running.
func (s *Server) refuseIfBusy(w http.ResponseWriter) bool {
	busy := s.queue.remaining() > 0
	if busy {
		http.Error(w, "A job is running.", http.StatusConflict)
	}
	return busy
}

// postBegin ignores the request's folder. Sketch runs with the agent's permissions, so it must
// never work anywhere but in Config.Dir.
func (s *Server) postBegin(w http.ResponseWriter, r *http.Request) {
	j := &workspaceJob{files: map[string]bool{}, written: map[string][]string{}}
	if !readHookRequest(w, r, j) {
		return
	}
	s.hook.mu.Lock()
	defer s.hook.mu.Unlock()
	if s.refuseIfBusy(w) {
		return
	}
	j.newFiles(s.studio.Folders.Root)
	s.hook.job = j
	writeValue(w, struct{}{})
}

func (s *Server) postEnd(w http.ResponseWriter, r *http.Request) {
	var request struct {
		ID string `json:"id"`
	}
	if !readHookRequest(w, r, &request) {
		return
	}
	h := &s.hook
	h.mu.Lock()
	defer h.mu.Unlock()
	if s.refuseIfBusy(w) {
		return
	}
	report := map[string]any{}
	if j := h.job; j != nil {
		if request.ID != "" && request.ID != j.ID { // a late request about an earlier job
			writeValue(w, report)
			return
		}
		h.job, h.ended = nil, append(h.ended[max(0, len(h.ended)+1-maxEndedJobs):], j.ID)
		report = map[string]any{"prompts": j.prompts, "written": j.written, "downloads": []any{}}
		if p, ok := s.history.find(j.ID); ok {
			p.entry.Prompt.Prompt, p.entry.Prompt.ExtraData = nil, nil // The agent has the workflow.
			report["history"] = p.entry.Encode()
		}
	}
	s.history.remove(nil)
	s.lines.clear()
	writeValue(w, report)
}

var errNoJob = errors.New("this server only runs jobs from the workshop's queue")

// enqueue queues a prompt. With workspaces, every prompt runs under the current job's ID.
func (s *Server) enqueue(prompt *job) error {
	if !s.cfg.Workspaces {
		s.queue.put(prompt)
		return nil
	}
	s.hook.mu.Lock()
	defer s.hook.mu.Unlock()
	j := s.hook.job
	switch {
	case j == nil || slices.Contains(s.hook.ended, prompt.item.PromptID):
		return errNoJob
	case j.closed:
		return nil
	case j.prompts == 0:
		j.clientID = prompt.clientID
	case j.clientID != "":
		prompt.clientID = j.clientID
	}
	j.prompts++
	prompt.workspace, prompt.item.PromptID = j, j.ID
	s.queue.put(prompt)
	return nil
}

// interruptJob drops the current job's waiting prompts, and any that it queues later.
func (s *Server) interruptJob(id string) {
	s.hook.mu.Lock()
	defer s.hook.mu.Unlock()
	if j := s.hook.job; j != nil && j.prompts > 0 && j.ID == id {
		j.closed = true
		s.queue.remove(nil)
	}
}

// hasLaterPrompts reports whether a prompt's job continues after it.
func (s *Server) hasLaterPrompts(prompt *job) bool {
	_, pending := s.queue.list()
	return prompt.workspace != nil && len(pending) > 0
}

// finishPrompt records a prompt's history and removes it from the queue. It reports whether the
// job has ended: a job stops at its first failure, and its history keeps earlier prompts' outputs.
func (s *Server) finishPrompt(prompt *job, entry comfy.HistoryEntry) (last bool) {
	s.hook.mu.Lock()
	defer s.hook.mu.Unlock()
	last = true
	if j := prompt.workspace; j != nil {
		if earlier, ok := s.history.find(j.ID); ok {
			entry.Outputs, entry.Meta = merge(earlier.entry.Outputs, entry.Outputs), merge(earlier.entry.Meta, entry.Meta)
		}
		if !entry.Status.Completed {
			s.queue.remove(nil)
		}
		last = !s.hasLaterPrompts(prompt)
		j.closed = j.closed || last
	}
	s.history.add(past{entry: entry, created: prompt.created})
	s.queue.done()
	return last
}

func merge(earlier, later rawjson.Object) rawjson.Object {
	all := slices.Clone(earlier)
	for _, f := range later {
		all.Set(f.Key, f.Value)
	}
	return all
}

// recordWritten attributes the workspace's new files to a node that has just run.
func (s *Server) recordWritten(j *workspaceJob, node string) {
	s.hook.mu.Lock()
	defer s.hook.mu.Unlock()
	if found := j.newFiles(s.studio.Folders.Root); len(found) > 0 {
		j.written[node] = append(j.written[node], found...)
	}
}

// newFiles lists the files outside input and models that no earlier call has listed.
func (j *workspaceJob) newFiles(dir string) (found []string) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error { // The function never fails.
		switch {
		case err != nil:
		case entry.IsDir() && (name == "input" || name == "models"):
			return fs.SkipDir
		case entry.Type().IsRegular() && !j.files[name]:
			j.files[name] = true
			found = append(found, name)
		}
		return nil
	})
	slices.Sort(found)
	return found
}
