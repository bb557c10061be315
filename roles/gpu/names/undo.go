package names

import (
	"bytes"
	"encoding/json"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/embedded"
)

// undo turns this machine's names back into the user's: uploads into what the
// graph called them, and the folders of what the job writes into nothing. What is
// left of other people's names is hidden.
type undo struct {
	folder string            // of results
	saved  string            // of datasets and models
	inputs map[string]string // value at ComfyUI -> the user's value
	json   *strings.Replacer
	text   *strings.Replacer
}

func newUndo(results, saved string) *undo {
	u := &undo{folder: results, saved: saved, inputs: map[string]string{}}
	u.build()
	return u
}

// input notes that the user's value is called now there.
func (u *undo) input(now, value string) {
	u.inputs[now] = value
	u.build()
}

func (u *undo) build() {
	names := make([]string, 0, len(u.inputs))
	for now := range u.inputs {
		names = append(names, now)
	}
	slices.SortFunc(names, func(a, b string) int { return len(b) - len(a) }) // a name may begin another
	var plain, quoted []string
	for _, now := range names {
		plain = append(plain, now, u.inputs[now])
		quoted = append(quoted, inner(now), inner(u.inputs[now]))
	}
	for _, folder := range []string{u.folder + "/", u.saved + "/"} {
		back := strings.ReplaceAll(folder, "/", `\`)
		plain = append(plain, folder, "", back, "")
		quoted = append(quoted, folder, "", inner(back), "")
	}
	u.text, u.json = strings.NewReplacer(plain...), strings.NewReplacer(quoted...)
}

// embedded is the same for files that ComfyUI writes.
func (u *undo) embedded() *embedded.Names {
	var n embedded.Names
	n.Call(u.folder+"/", "")
	n.Call(u.saved+"/", "")
	for now, value := range u.inputs {
		n.Call(now, value)
	}
	return &n
}

// Plain restores names in a text.
func (u *undo) Plain(s string) string { return private.Hide(u.text.Replace(s)) }

// inner is s as it stands inside a JSON string.
func inner(s string) string {
	q := rawjson.Encode(s)
	return string(q[1 : len(q)-1])
}

// Raw restores names in a JSON document.
func (u *undo) Raw(doc json.RawMessage) json.RawMessage {
	if !bytes.Contains(doc, []byte(private.Folder)) && len(u.inputs) == 0 {
		return doc
	}
	return json.RawMessage(private.Hide(u.json.Replace(string(doc))))
}

// Sub restores the folder of an output.
func (u *undo) Sub(folder string) string {
	folder = path.Clean(strings.ReplaceAll(folder, `\`, "/"))
	for _, ours := range []string{u.folder, u.saved} {
		before, after, found := strings.Cut(folder+"/", ours+"/")
		if found {
			folder = path.Join(before, after)
		}
	}
	if folder == "." {
		return ""
	}
	return folder
}

// Item restores the name of a file that the job only read. ok is false for
// files that are not known here.
func (u *undo) Item(i comfy.FileItem) (comfy.FileItem, bool) {
	value, ok := u.inputs[path.Join(strings.ReplaceAll(i.Subfolder, `\`, "/"), i.Filename)]
	if !ok {
		return i, false
	}
	name, folder := workflow.SplitAnnotation(value)
	if folder == "" {
		folder = "input"
	}
	dir, base := path.Split(name)
	return comfy.FileItem{Filename: base, Subfolder: strings.TrimSuffix(dir, "/"), Type: folder}, true
}

// hostPath matches the folders of an absolute path of any system, and what
// stands before it.
var hostPath = regexp.MustCompile(`(^|[\s"'(=\[,])((?:[A-Za-z]:)?[/\\](?:[^\s"'<>|:*?/\\]+[/\\])+)`)

// TrimPaths cuts what a machine's paths tell of it: of each only the last name
// stays.
func TrimPaths(s string) string { return hostPath.ReplaceAllString(s, "$1") }

// Scrub restores names in a message and takes paths of the machine out of the
// report of an error.
func (u *undo) Scrub(m events.Message) events.Message {
	m.Data = u.Raw(m.Data)
	if m.Type != events.TypeExecutionError {
		return m
	}
	fields, err := rawjson.ParseObject(m.Data)
	if err != nil {
		return m
	}
	var lines []string
	if raw, ok := fields.Lookup("traceback"); ok && json.Unmarshal(raw, &lines) == nil {
		for i := range lines {
			lines[i] = TrimPaths(lines[i])
		}
		fields.Set("traceback", rawjson.Encode(rawjson.NotNil(lines)))
	}
	var message string
	if raw, ok := fields.Lookup("exception_message"); ok && json.Unmarshal(raw, &message) == nil {
		fields.Set("exception_message", rawjson.Encode(TrimPaths(message)))
	}
	m.Data = fields.Bytes()
	return m
}
