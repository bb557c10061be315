package rgthree

import (
	"cmp"
	"encoding/json"
	"html"
	"net/url"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// model is rgthree's description of a model file.
type model struct {
	File        string  `json:"file"`
	Path        string  `json:"path"`
	ImageLocal  *string `json:"imageLocal"`
	HasInfoFile bool    `json:"hasInfoFile"`
}

// modelInfo fills rgthree's information dialog. The dialog inserts every value as HTML, so text
// from a model's metadata is escaped, and only the fields that it shows are passed on.
type modelInfo struct {
	model
	Images        []map[string]string          `json:"images"`
	BaseModelFile string                       `json:"baseModelFile,omitempty"`
	TrainedWords  []trainedWord                `json:"trainedWords,omitempty"`
	Raw           map[string]map[string]string `json:"raw"`
}

type trainedWord struct {
	Word     string `json:"word"`
	Count    int    `json:"count"`
	Metadata bool   `json:"metadata"`
}

// models returns the folder that a request names and the caller's models in it. If rgthree has
// no such folder it responds as rgthree does, and reports false.
func (h *Handler) models(c *web.Call) (folder string, names []string, ok bool) {
	folder = c.Params["folder"]
	if folder != "loras" && folder != "checkpoints" {
		c.Answer(map[string]any{"status": 404, "error": "Invalid model type"})
		return "", nil, false
	}
	return folder, web.NotNil(h.Workshop.UserModels(c.User, folder)), true
}

// List is GET /rgthree/api/{folder}: names, or objects with format=details.
func (h *Handler) List(c *web.Call) {
	folder, names, ok := h.models(c)
	if !ok {
		return
	}
	if string(c.QueryArgs().Peek("format")) != "details" {
		c.Answer(names)
		return
	}
	details := []model{}
	for _, name := range names {
		details = append(details, h.describe(folder, name))
	}
	c.Answer(details)
}

// Info is GET /rgthree/api/{folder}/info, for the models in the files parameter or for all.
func (h *Handler) Info(c *web.Call) { h.info(c, false) }

// Refresh is GET /rgthree/api/{folder}/info/refresh. rgthree would ask Civitai; the gateway does not.
func (h *Handler) Refresh(c *web.Call) { h.info(c, true) }

// maxDetailed is for how many models of one request the metadata is parsed. The dialog asks for one.
const maxDetailed = 16

func (h *Handler) info(c *web.Call, refresh bool) {
	folder, names, ok := h.models(c)
	if !ok {
		return
	}
	wanted := names
	if files := string(c.QueryArgs().Peek("files")); slices.Contains(names, files) {
		wanted = []string{files} // a name may contain a comma
	} else if files != "" {
		wanted = strings.Split(files, ",")
	}
	data := make([]*modelInfo, len(wanted))
	for i, name := range wanted {
		if !slices.Contains(names, name) || strings.ContainsAny(name, `<>"`) {
			continue
		}
		info := &modelInfo{model: h.describe(folder, name), Images: []map[string]string{}, Raw: map[string]map[string]string{}}
		if info.ImageLocal != nil {
			info.Images = append(info.Images, map[string]string{"url": *info.ImageLocal})
		}
		if len(wanted) <= maxDetailed {
			info.addMetadata(h.Workshop.Doc().Metadata[modelKey(folder, name)])
		}
		if refresh {
			info.Raw["civitai"] = map[string]string{"error": "Civitai lookup isn't available in this workshop."}
		}
		data[i] = info
	}
	c.Answer(map[string]any{"status": 200, "data": data})
}

// Image is GET /rgthree/api/{folder}/img: the preview image that is stored beside a model.
func (h *Handler) Image(c *web.Call) {
	folder, _, ok := h.models(c)
	if !ok {
		return
	}
	image := h.Workshop.Doc().Previews[modelKey(folder, string(c.QueryArgs().Peek("file")))]
	if !slices.Contains([]string{"image/webp", "image/png", "image/jpeg"}, image.Type) {
		notFound(c)
		return
	}
	c.SetContentType(image.Type)
	c.Response.SetBodyRaw(image.Body)
}

func modelKey(folder, name string) string { return folder + "/" + workflow.SlashedName(name) }

func (h *Handler) describe(folder, name string) model {
	m := model{File: name, Path: "models/" + folder + "/" + name}
	if _, ok := h.Workshop.Doc().Previews[modelKey(folder, name)]; ok {
		address := "rgthree/api/" + folder + "/img?file=" + url.QueryEscape(name) // relative, to keep the user's prefix
		m.ImageLocal = &address
	}
	return m
}

// addMetadata takes what LoRA trainers record in a safetensors header.
func (info *modelInfo) addMetadata(raw json.RawMessage) {
	var header struct {
		BaseModel  string `json:"ss_sd_model_name"`
		OutputName string `json:"ss_output_name"`
		ClipSkip   string `json:"ss_clip_skip"`
		Tags       string `json:"ss_tag_frequency"` // JSON: counts by dataset folder and tag
	}
	if json.Unmarshal(raw, &header) != nil {
		return
	}
	info.BaseModelFile = html.EscapeString(header.BaseModel)
	info.Raw["metadata"] = map[string]string{"ss_output_name": html.EscapeString(header.OutputName), "ss_clip_skip": html.EscapeString(header.ClipSkip)}
	var datasets map[string]map[string]int
	if json.Unmarshal([]byte(header.Tags), &datasets) != nil {
		return
	}
	counts := map[string]int{}
	for _, tags := range datasets {
		for tag, count := range tags {
			counts[tag] += count
		}
	}
	for tag, count := range counts {
		info.TrainedWords = append(info.TrainedWords, trainedWord{html.EscapeString(tag), count, true})
	}
	slices.SortFunc(info.TrainedWords, func(a, b trainedWord) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Word, b.Word))
	})
}
