package names_test

import (
	"context"
	"fmt"
	"log/slog"
	"path"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/names"
)

// adapt prepares a one-node prompt for an attached ComfyUI at which ann has a LoRA and an embedding.
// It returns the values of the inputs that were uploaded.
func adapt(t *testing.T, user cluster.User, class, inputs string, files ...string) (draft *names.Draft, uploaded []string) {
	t.Helper()
	rooms := names.NewRooms([]byte("key"), "gpu/0")
	saved := rooms.Saved("ann")
	info, err := workflow.ParseObjectInfo(fmt.Appendf(nil, `{
"LoraLoader": {"input": {"required": {"lora_name": [["shared.safetensors", "%s/actor.safetensors"]]}}, "python_module": "nodes"},
"CLIPTextEncode": {"input": {"required": {"text": ["STRING"]}}, "python_module": "nodes"},
"Pack": {"input": {"required": {"path": ["STRING"], "frames": [["gw-files"]]}}, "python_module": "custom_nodes.p"}}`, saved))
	if err != nil {
		t.Fatal(err)
	}
	caps := &inventory.Capabilities{Models: map[string][]string{"embeddings": {path.Join(saved, private.StoredName(saved, "embeddings", "look.safetensors"))}}}
	var list []jobs.Input
	for _, f := range files {
		list = append(list, jobs.Input{Value: f, Name: path.Base(f), Ref: "ab"})
	}
	d := names.NewDraft("id", user, list, rooms, rooms.Sift(caps, info), slog.New(slog.DiscardHandler))
	d.Deliver = func(_ context.Context, in jobs.Input, folder, name string) (string, error) {
		uploaded = append(uploaded, in.Value)
		return path.Join(folder, name), nil
	}
	if err := d.Read(fmt.Appendf(nil, `{"1": {"class_type": %q, "inputs": {%s}}}`, class, inputs)); err != nil {
		t.Fatal(err)
	}
	if err := d.Adapt(t.Context()); err != nil {
		t.Fatal(err)
	}
	if restored := d.Undo.Raw(d.Graph.Bytes()); !strings.Contains(string(restored), inputs) {
		t.Errorf("the user would see %s instead of %s", restored, inputs)
	}
	return &d, uploaded
}

func TestInputsForWorkspacesAreNeitherOwnedNorUploaded(t *testing.T) {
	d, uploaded := adapt(t, "ann", "Pack", `"path": "temp", "frames": "seq"`, "temp/a.png", "seq/1.png", "seq/2.png [output]", "clip.mp4")
	if got := strings.Join(uploaded, " "); got != "seq/1.png" {
		t.Errorf("uploaded %q, want only the chosen folder", got)
	}
	if d.Owns("temp") || !d.Owns("seq") {
		t.Errorf("owns temp: %v, owns seq: %v", d.Owns("temp"), d.Owns("seq"))
	}
	if d, _ := adapt(t, "ann", "Pack", `"path": "temp", "frames": "temp"`, "temp/a.png"); d.Owns("temp") {
		t.Error("a chosen folder makes the path of the same name pass as the user's")
	}
}

func TestOnlyTheOwnersPromptNamesAnEmbeddingsFile(t *testing.T) {
	const text = "(embedding:look:1.2), embedding:look.safetensors, embedding:looks"
	stored := private.StoredName(names.NewRooms([]byte("key"), "").Saved("ann"), "embeddings", "look")
	if stored == "look" {
		t.Fatal("the embedding is stored under its plain name")
	}
	for user, want := range map[cluster.User]string{"ann": strings.Replace(text, "look", stored, 2), "bob": text} {
		d, _ := adapt(t, user, "CLIPTextEncode", fmt.Sprintf(`"text": %q`, text))
		if got, _ := d.Graph.Nodes[0].Text("text"); got != want {
			t.Errorf("%s: got %q, want %q", user, got, want)
		}
	}
}

func TestPackCannotMatchAnotherUsersModelByName(t *testing.T) {
	const inputs = `"lora_1": {"lora": "actor.safetensors"}, "lora_2": {"lora": "shared.safetensors"}`
	owner, _ := adapt(t, "ann", "Pack", inputs)
	if got := string(owner.Graph.Bytes()); !strings.Contains(got, "-ann/saved/actor.safetensors") {
		t.Errorf("the owner's prompt is %s", got)
	}
	other, _ := adapt(t, "bob", "Pack", inputs)
	if got := string(other.Graph.Bytes()); strings.Contains(got, "actor") || !strings.Contains(got, `"shared.safetensors"`) {
		t.Errorf("the other user's prompt is %s", got)
	}
}

func TestModelsAreSpelledAsComfyUIListsThem(t *testing.T) {
	for _, c := range []struct{ listed, sent, want string }{
		{`Film/warm.pt`, `Film\warm.pt`, `Film/warm.pt`},
		{`Film\warm.pt`, `Film/warm.pt`, `Film\warm.pt`},
		{`Film\warm.pt`, `Film\warm.pt`, `Film\warm.pt`},
		{`Film/warm.pt`, `a \(b\) c.pt`, `a \(b\) c.pt`},
	} {
		info, err := workflow.ParseObjectInfo(fmt.Appendf(nil, `{"LoraLoader": {"input": {"required": {"lora_name": [[%q]]}}, "python_module": "nodes"}}`, c.listed))
		if err != nil {
			t.Fatal(err)
		}
		rooms := names.NewRooms([]byte("key"), "gpu/0")
		d := names.NewDraft("id", "ann", nil, rooms, rooms.Sift(&inventory.Capabilities{}, info), slog.New(slog.DiscardHandler))
		if err := d.Read(fmt.Appendf(nil, `{"1": {"class_type": "LoraLoader", "inputs": {"lora_name": %q}}}`, c.sent)); err != nil {
			t.Fatal(err)
		}
		if err := d.Adapt(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got, _ := d.Graph.Nodes[0].Text("lora_name"); got != c.want {
			t.Errorf("ComfyUI lists %s and gets %s for %s", c.listed, got, c.sent)
		}
	}
}
