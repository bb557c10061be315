package gpu

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// setsPreviewMethod reports whether a ComfyUI command line chooses a preview method.
// ComfyUI accepts unambiguous abbreviations of its options.
func setsPreviewMethod(argv []string) bool {
	return slices.ContainsFunc(argv, func(arg string) bool { return strings.HasPrefix(arg, "--preview-m") })
}

// requestPreviews returns extra_data that turns live previews on for one prompt, unless the
// participant or ComfyUI's command line chose a preview method. ComfyUI's default is no previews.
func (w *Worker) requestPreviews(extraData json.RawMessage) json.RawMessage {
	if w.reader.last.Load().setsPreviews {
		return extraData
	}
	var extra rawjson.Object
	if len(extraData) > 0 && !rawjson.IsNull(extraData) {
		var err error
		if extra, err = rawjson.ParseObject(extraData); err != nil {
			return extraData // encoding the request reports this
		}
	}
	raw, _ := extra.Lookup("preview_method")
	if method, _ := rawjson.Text(raw); method != "" && method != "default" {
		return extraData
	}
	extra.Set("preview_method", rawjson.Quote("auto"))
	return extra.Bytes()
}
