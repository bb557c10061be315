package hub

import (
	"cmp"
	"context"
	"math"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// Civitai counts every request for a download link against a daily quota, so everything here asks its
// REST API instead.
var (
	civitaiDownload = regexp.MustCompile(`^(https?://[^/]+)/api/download/models/(\d{1,10})/?(?:\?(.*))?$`)
	civitaiID       = regexp.MustCompile(`^\d{1,10}$`)
	civitaiPage     = regexp.MustCompile(`^(https?://[^/]+)/(models|model-versions)/(\d{1,10})(?:/[^?]*)?(?:\?(.*))?$`)
)

// civitaiFolders maps Civitai's types of file, and of model, to ComfyUI's folders.
var civitaiFolders = map[string]string{
	"VAE": "vae", "Text Encoder": "text_encoders", "UNet": "diffusion_models", "Diffusion Model": "diffusion_models", "CLIPVision": "clip_vision", "ControlNet": "controlnet",
	"Checkpoint": "checkpoints", "LORA": "loras", "LoCon": "loras", "DoRA": "loras", "TextualInversion": "embeddings", "Hypernetwork": "hypernetworks",
	"Controlnet": "controlnet", "Upscaler": "upscale_models",
}

type civitaiVersion struct {
	ID    int64
	Model struct{ Type string }
	Files []civitaiFile
}

type civitaiFile struct {
	ID          int64
	Name, Type  string
	SizeKB      float64
	Primary     bool
	DownloadURL string
	Hashes      struct{ SHA256 string }
	Metadata    struct{ Format, Size, FP, QuantType string }
}

// traits are the parameters by which a download link selects a file.
func (f civitaiFile) traits() url.Values {
	traits := url.Values{}
	for key, value := range map[string]string{"type": f.Type, "format": f.Metadata.Format, "size": f.Metadata.Size, "fp": f.Metadata.FP, "quantType": f.Metadata.QuantType} {
		if value != "" {
			traits.Set(key, value)
		}
	}
	return traits
}

// isMain is false for what accompanies a model, such as its VAE or its training data.
func (f civitaiFile) isMain() bool {
	return slices.Contains([]string{"Model", "Pruned Model", "Diffusion Model", "UNet"}, f.Type) && isModelFile(f.Name)
}

func (f civitaiFile) digest() cluster.Ref { return cluster.Ref(strings.ToLower(f.Hashes.SHA256)) }

// exactSize is 0 where the size in kilobytes may have been rounded.
func (f civitaiFile) exactSize() int64 {
	size := math.Round(f.SizeKB * 1024)
	if size <= 0 || size > catalogue.MaxSize || math.Abs(size-f.SizeKB*1024) > 0.001 || int64(size)%1024 == 0 {
		return 0
	}
	return int64(size)
}

// label tells variants apart, which often share a name.
func (f civitaiFile) label() string {
	if variant := strings.Fields(f.Metadata.Size + " " + f.Metadata.FP + " " + f.Metadata.QuantType); len(variant) > 0 {
		return f.Name + " (" + strings.Join(variant, " ") + ")"
	}
	return f.Name
}

// link selects exactly this file, whatever formats the token's account prefers. It stays at the origin
// that was asked, wherever the API points. Only a version's own files can be selected by their ID.
func (v civitaiVersion) link(origin string, f civitaiFile) string {
	query, id := f.traits(), strconv.FormatInt(f.ID, 10)
	if given, err := url.Parse(f.DownloadURL); err == nil && given.Query().Get("fileId") == id {
		query = url.Values{"fileId": {id}}
	}
	return strings.TrimSuffix(origin+"/api/download/models/"+strconv.FormatInt(v.ID, 10)+"?"+query.Encode(), "?")
}

func (v civitaiVersion) file(origin string, f civitaiFile) File {
	folder := cmp.Or(civitaiFolders[f.Type], civitaiFolders[v.Model.Type])
	if folder == "checkpoints" && strings.EqualFold(path.Ext(f.Name), ".gguf") {
		folder = "diffusion_models"
	}
	return File{Link: v.link(origin, f), Name: baseName(f.Name), Folder: folder}
}

// selected returns the file that a download link's query leads to, if that is certain.
func (v civitaiVersion) selected(rawQuery string) (civitaiFile, bool) {
	query, _ := url.ParseQuery(rawQuery) // Clean has encoded it
	files := only(v.Files, func(f civitaiFile) bool {
		if query.Has("fileId") {
			return query.Get("fileId") == strconv.FormatInt(f.ID, 10)
		}
		for key, has := range f.traits() {
			if query.Has(key) && query.Get(key) != has[0] {
				return false
			}
		}
		return query.Has("type") || f.Primary || f.isMain()
	})
	if len(files) > 1 {
		files = only(files, func(f civitaiFile) bool { return f.Primary })
	}
	if len(files) != 1 {
		return civitaiFile{}, false
	}
	return files[0], true
}

func (c *Client) version(ctx context.Context, l Link, origin, id string) (v civitaiVersion, err error) {
	l.URL = origin + "/api/v1/model-versions/" + id
	if err = c.read(ctx, l, &v); err == nil && v.Files == nil {
		err = catalogue.NoFile
	}
	v.ID, _ = strconv.ParseInt(id, 10, 64) // the callers have matched digits
	return v, err
}

// versions lists those of a model, in the order of its page.
func (c *Client) versions(ctx context.Context, l Link, origin, id string) ([]civitaiVersion, error) {
	var said struct {
		Type          string
		ModelVersions []civitaiVersion
	}
	l.URL = origin + "/api/v1/models/" + id
	if err := c.read(ctx, l, &said); err != nil {
		return nil, err
	}
	all := only(said.ModelVersions, func(v civitaiVersion) bool { return v.ID > 0 }) // a version without files is null
	if len(all) == 0 {
		return nil, catalogue.NoFile
	}
	for i := range all {
		all[i].Model.Type = said.Type
	}
	return all, nil
}

// locateOnCivitai returns the file that a model's page offers. page holds the groups of civitaiPage.
func (c *Client) locateOnCivitai(ctx context.Context, l Link, page []string, name string) (File, error) {
	origin, id := page[1], page[3]
	query, _ := url.ParseQuery(page[4]) // Clean has encoded it
	versions, err := make([]civitaiVersion, 1), error(nil)
	switch chosen := query.Get("modelVersionId"); {
	case page[2] == "model-versions":
		versions[0], err = c.version(ctx, l, origin, id)
	case chosen == "":
		versions, err = c.versions(ctx, l, origin, id)
	case civitaiID.MatchString(chosen):
		versions[0], err = c.version(ctx, l, origin, chosen)
	default:
		err = catalogue.NoFile
	}
	if err != nil {
		return File{}, err
	}
	for _, v := range versions {
		if named := only(v.Files, func(f civitaiFile) bool { return name != "" && f.Name == name }); len(named) > 0 {
			return v.single(origin, named)
		}
	}
	files := only(versions[0].Files, civitaiFile.isMain)
	if inert := only(files, func(f civitaiFile) bool { return isInert(f.Name) }); len(inert) > 0 {
		files = inert
	} else if len(files) == 0 { // the model is itself a VAE or a text encoder
		files = only(versions[0].Files, func(f civitaiFile) bool { return isModelFile(f.Name) })
	}
	f, err := versions[0].single(origin, files)
	f.Latest = len(versions) > 1
	return f, err
}

func (v civitaiVersion) single(origin string, files []civitaiFile) (File, error) {
	switch len(files) {
	case 0:
		return File{}, errNoModel
	case 1:
		return v.file(origin, files[0]), nil
	}
	var labels []string
	for _, f := range files {
		labels = append(labels, f.label())
	}
	return File{}, errSeveral(labels, "On that page, right-click the download button of the one you want, and copy its link.")
}

// locateDownload names the file of a download link, if the API can. parts holds the groups of civitaiDownload.
func (c *Client) locateDownload(ctx context.Context, l Link, parts []string) (File, error) {
	v, err := c.version(ctx, l, parts[1], parts[2])
	if catalogue.TroubleOf(err) == catalogue.Throttled {
		return File{}, err
	}
	if f, ok := v.selected(parts[3]); ok {
		return v.file(parts[1], f), nil
	}
	return File{Link: l.URL}, nil
}

// lookOnCivitai is Look for a download link, whose parts are the groups of civitaiDownload. It requests
// the link itself only if the API leaves the file or its size in doubt.
func (c *Client) lookOnCivitai(ctx context.Context, l Link, parts []string) (catalogue.Facts, error) {
	origin, id := parts[1], parts[2]
	v, err := c.version(ctx, l, origin, id)
	if catalogue.TroubleOf(err) == catalogue.Throttled {
		return catalogue.Facts{}, err
	}
	if f, ok := v.selected(parts[3]); ok && f.exactSize() > 0 && f.digest().Valid() {
		if !c.HasToken(l) && (l.route == nil || l.route.sign == nil) && c.needsAccount(ctx, l, origin, id) {
			return catalogue.Facts{Licence: catalogue.Licence{Link: LicencePage(l.URL), Gated: true}}, catalogue.Gated
		}
		return catalogue.Facts{Size: f.exactSize(), SHA256: f.digest(), Witness: catalogue.ByHub, Pinned: v.link(origin, f)}, nil
	}
	size, _, err := c.probe(ctx, l, nil)
	if err != nil {
		return catalogue.Facts{}, err
	}
	facts := catalogue.Facts{Size: size}
	if same := only(v.Files, func(f civitaiFile) bool { return math.Abs(f.SizeKB*1024-float64(size)) < 1 }); len(same) == 1 && same[0].digest().Valid() {
		facts.SHA256, facts.Witness = same[0].digest(), catalogue.ByHub
	}
	return facts, nil
}

// needsAccount reports whether a version's creator requires a sign-in, or has not released it to everyone.
func (c *Client) needsAccount(ctx context.Context, l Link, origin, id string) bool {
	var said struct{ RequireAuth, CheckPermission bool }
	l.URL = origin + "/api/v1/model-versions/mini/" + id
	return c.read(ctx, l, &said) == nil && (said.RequireAuth || said.CheckPermission)
}
