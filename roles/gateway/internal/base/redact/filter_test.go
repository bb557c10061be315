package redact_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
)

const (
	key    = "made-up-key-in-no-known-format"
	prompt = `{"1":{"class_type":"Provider","inputs":{"api_key":"` + key + `","prompt":"A harbour"}}}`
)

func noClasses() *workflow.ObjectInfo { return nil }

func TestOnlyAViewersContextFilters(t *testing.T) {
	viewer := redact.WithViewer(t.Context(), noClasses)
	raw := []byte(prompt)
	if got := string(redact.For(viewer).Document(raw)); strings.Contains(got, key) || !strings.Contains(got, "A harbour") {
		t.Errorf("a viewer reads %s", got)
	}
	for name, filter := range map[string]*redact.Filter{"owner": redact.For(t.Context()), "unfiltered": redact.For(redact.Unfiltered(viewer))} {
		if got := string(filter.Document(raw)); got != prompt {
			t.Errorf("%s: got %s, want the prompt unchanged", name, got)
		}
	}
}

func TestAPromptsKeyIsRemovedFromRelatedData(t *testing.T) {
	filter := redact.For(redact.WithViewer(t.Context(), noClasses))
	item := filter.Item(comfy.QueueItem{Prompt: []byte(prompt), ExtraData: []byte(`{"note":"` + key + `"}`)})
	message := filter.Text("The provider refused "+key, []byte(prompt))
	if got := string(item.Prompt) + string(item.ExtraData) + message; strings.Contains(got, key) || !strings.Contains(got, "The provider refused") {
		t.Errorf("a viewer reads %s", got)
	}
}

func TestBinaryDataIsUnchanged(t *testing.T) {
	raw := []byte("\x89PNG\r\n\x1a\n\x00\x00\xff\xfe")
	if got := redact.For(redact.WithViewer(t.Context(), noClasses)).Document(raw); !bytes.Equal(got, raw) {
		t.Errorf("got %q, want %q", got, raw)
	}
}
