//go:build real

package stages_test

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// TestRealOfficialTemplatesSplit counts the official local video templates that have a draft. ComfyUI must find nothing
// wrong with their cuts but the files that it doesn't have.
func TestRealOfficialTemplatesSplit(t *testing.T) {
	plain := e2e.StartComfyUI(t, t.TempDir())
	var raw json.RawMessage
	plain.JSON(t, "GET", "/object_info", nil, &raw)
	info, err := workflow.ParseObjectInfo(raw)
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.OpenReader(filepath.Join(os.Getenv("COMFYUME_WHEEL_DIR"), wheels.TemplateWorkflows().Name()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = archive.Close() }() // It is only read.
	split, joinable, declined := 0, 0, map[string]int{}
	for _, f := range archive.File {
		flow, _ := fs.ReadFile(archive, f.Name)
		nodes, err := saved.Prompt(flow, info)
		if err != nil || !isLocalVideo(nodes, info) {
			continue
		}
		whole := rawjson.Encode(nodes)
		draft, err := stages.Draft(comfy.PromptRequest{Prompt: whole})
		if err != nil {
			declined[err.Error()]++
			continue
		}
		split++
		full, _ := stages.Finish(whole, latents)
		cuts := [][]byte{draft.Prompt, full}
		if joined, err := stages.Join(full, "frame.png"); err == nil {
			cuts, joinable = append(cuts, joined), joinable+1
		}
		known := faults(t, plain, whole)
		for _, cut := range cuts {
			if added := slices.DeleteFunc(faults(t, plain, cut), func(fault string) bool { return slices.Contains(known, fault) }); len(added) > 0 {
				t.Errorf("%s: %q", f.Name, added)
			}
		}
		fmt.Printf("stages template=%s cuts=%d faults_when_whole=%q\n", path.Base(f.Name), len(cuts), known)
	}
	fmt.Printf("stages split=%d joinable=%d declined=%v\n", split, joinable, declined)
	if split == 0 || joinable == 0 {
		t.Error("no template has a draft that can be joined")
	}
}

// isLocalVideo includes templates with nodes that this ComfyUI lacks.
func isLocalVideo(nodes map[string]saved.Node, info *workflow.ObjectInfo) bool {
	all := slices.Collect(maps.Values(nodes))
	isPaid := func(n saved.Node) bool { class, known := info.Class(n.Class); return known && class.APINode }
	return slices.ContainsFunc(all, func(n saved.Node) bool { return n.Class == "SaveVideo" }) && !slices.ContainsFunc(all, isPaid)
}

// faults returns ComfyUI's objections to a prompt, apart from missing files.
func faults(t *testing.T, plain *e2e.Client, prompt json.RawMessage) (all []string) {
	_, _, raw, err := plain.Do("POST", "/prompt", map[string]any{"prompt": prompt})
	var verdict struct {
		Error struct{ Type string }
		Nodes map[string]struct {
			Errors []struct{ Type, Details string }
		} `json:"node_errors"`
	}
	if err != nil || json.Unmarshal(raw, &verdict) != nil {
		t.Fatalf("%.200s: %v", raw, err)
	}
	if len(verdict.Nodes) == 0 {
		return []string{verdict.Error.Type}
	}
	for id, n := range verdict.Nodes {
		for _, e := range n.Errors {
			if e.Type != "value_not_in_list" && e.Type != "custom_validation_failed" {
				all = append(all, id+" "+e.Type+" "+e.Details)
			}
		}
	}
	return all
}
