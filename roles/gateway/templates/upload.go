package templates

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// MaxWorkflow is the size of the largest workflow that can be added from the dashboard, in bytes.
const MaxWorkflow = 4 << 20

func refuse(format string, args ...any) error {
	return cluster.Errorf(cluster.Invalid, format, args...)
}

var errAPIFormat = refuse("This workflow is in API format, which has no layout. Open it in ComfyUI and choose Export instead of Export (API).")

// ReadUpload returns the workflow in a JSON file of any encoding, or in an image or video that ComfyUI
// saved. Files that differ only in encoding or white space give the same bytes. Errors say what to do.
func ReadUpload(file []byte) ([]byte, error) {
	text, err := uploadedText(file)
	if err != nil {
		return nil, err
	}
	text = rawjson.Sanitize(text)
	var compact bytes.Buffer
	if json.Compact(&compact, text) != nil {
		return nil, refuse("This file is incomplete or corrupt (%s). Export or download the workflow again.", cluster.MessageOf(written.CheckJSON(text)))
	}
	if compact.Len() > MaxWorkflow {
		return nil, cluster.Errorf(cluster.TooLarge, "This workflow is over the limit of %d MB. This is usually caused by images pasted into nodes. Remove them and export it again.", MaxWorkflow>>20)
	}
	t, err := newTemplate("", compact.Bytes(), time.Time{})
	switch {
	case errors.Is(err, errExported):
		return nil, errAPIFormat
	case errors.Is(err, errOther):
		return nil, errNotWorkflow
	case err != nil:
		return nil, refuse("This workflow can't be used (%v). Open it in ComfyUI and export it again.", err)
	case len(t.needs.classes) == 0:
		return nil, refuse("This workflow has no nodes to run. Build it in ComfyUI, save it, and add it again.")
	}
	return compact.Bytes(), nil
}

var errNotWorkflow = refuse("This file is not a ComfyUI workflow. In ComfyUI, choose Export from the workflow's menu, and add that file.")

// uploadedText returns a file's JSON, which may still be invalid.
func uploadedText(file []byte) ([]byte, error) {
	kind, _, _ := strings.Cut(http.DetectContentType(file), "/")
	switch {
	case kind == "image" || kind == "video" || kind == "audio" || len(file) > 8 && string(file[4:8]) == "ftyp" || bytes.HasPrefix(file, []byte("fLaC")):
		return embeddedWorkflow(file)
	case bytes.HasPrefix(file, []byte("PK\x03\x04")):
		return nil, refuse("This is a ZIP archive or an office document. Unzip it, and add the .json files inside.")
	}
	text, err := written.Text(file)
	if err != nil {
		return nil, refuse("This file can't be read (%s). Export the workflow from ComfyUI again.", cluster.MessageOf(err))
	}
	if fenced, ok := strings.CutPrefix(strings.TrimSpace(text), "```"); ok { // copied from a chat or a forum
		text = strings.TrimSuffix(strings.TrimPrefix(fenced, "json"), "```")
	}
	switch start := strings.TrimSpace(text); {
	case start == "":
		return nil, refuse("This file is empty. Export or download the workflow again.")
	case strings.HasPrefix(start, "version https://git-lfs"):
		return nil, refuse("This is a Git LFS pointer, not the workflow itself. On the file's web page, choose Download, and add that file.")
	case start[0] == '<':
		return nil, refuse("This is a web page, not a workflow. On GitHub, choose Download raw file, and add that file.")
	case start[0] != '{' && !strings.Contains(start, `"nodes"`):
		return nil, errNotWorkflow
	}
	return []byte(text), nil
}

// maxEmbeddedTries bounds how many JSON objects of one media file are examined.
const maxEmbeddedTries = 100

// embeddedWorkflow finds the workflow in a media file's metadata. ComfyUI writes it as plain JSON in every
// container, so searching for it covers them all, and also works when the middle of a long video is left out.
func embeddedWorkflow(file []byte) ([]byte, error) {
	tries := 0
	for text := range bytes.FieldsFuncSeq(file, func(r rune) bool { return r < '\t' }) {
		if !bytes.Contains(text, []byte("nodes")) {
			continue
		}
		for ; tries < maxEmbeddedTries; tries++ {
			start := bytes.Index(text, []byte(`{"`))
			if start < 0 {
				break
			}
			text = rawjson.Sanitize(text[start:])
			var value json.RawMessage
			err := json.NewDecoder(bytes.NewReader(text)).Decode(&value)
			if found := workflowIn(value); found != nil {
				return found, nil
			}
			// Skip all of a damaged object, or one of its subgraphs would pass for the workflow.
			skip := len(value)
			if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
				skip = int(syntax.Offset) - 1
			} else if err != nil {
				break
			}
			text = text[min(max(skip, 1), len(text)):]
		}
	}
	return nil, refuse("There is no workflow in this image or video. Use the original file that ComfyUI saved, or export the workflow as JSON. Editing or sharing a file can remove its workflow.")
}

// workflowIn returns a JSON object if it is a workflow, or the workflow that it wraps, or nil.
func workflowIn(value json.RawMessage) []byte {
	var object struct {
		Nodes    []json.RawMessage `json:"nodes"`
		Workflow json.RawMessage   `json:"workflow"`
	}
	switch {
	case json.Unmarshal(value, &object) != nil:
		return nil
	case object.Nodes != nil:
		return value
	case rawjson.Begins(object.Workflow) == '{':
		return object.Workflow
	}
	if text, ok := rawjson.Text(object.Workflow); ok {
		return []byte(text)
	}
	return nil
}
