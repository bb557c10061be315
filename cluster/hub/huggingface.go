package hub

import (
	"cmp"
	"context"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// repositoryLink is ORIGIN/[KIND/]ORG/REPO[/VIEW/REVISION[/PATH]], which mirrors of Hugging Face have too.
// The revision of a pull request has slashes in it.
var repositoryLink = regexp.MustCompile(`^(https?://[^/]+)/(?:(datasets|spaces)/)?([\w.-]+/[\w.-]+)(?:/(resolve|blob|raw|tree)/(refs/pr/\d+|refs/convert/[\w.-]+|[^/?]+)(?:/([^?]*?))?)?/?(?:\?.*)?$`)

// repository is a place in a Hugging Face repository. revision and path are unescaped.
type repository struct {
	origin, kind, name   string
	view, revision, path string
}

func parseRepository(link string) (r repository, ok bool) {
	parts := repositoryLink.FindStringSubmatch(link)
	if parts == nil || slices.Contains(civitaiHosts, strings.TrimPrefix(parts[1], "https://")) {
		return r, false
	}
	revision, badRevision := url.PathUnescape(cmp.Or(parts[5], "main"))
	file, badFile := url.PathUnescape(parts[6])
	r = repository{origin: parts[1], kind: parts[2], name: parts[3], view: parts[4], revision: revision, path: file}
	return r, badRevision == nil && badFile == nil && (file != "" || r.isListing())
}

// parseHubFile is parseRepository for a link that downloads a file.
func parseHubFile(link string) (repository, bool) {
	r, ok := parseRepository(link)
	return r, ok && r.view == "resolve"
}

// Lasts reports whether a link is one of a hub that keeps every version of a file.
func Lasts(link string) bool {
	_, ok := parseHubFile(link)
	return ok
}

func (r repository) isListing() bool  { return r.view == "" || r.view == "tree" }
func (r repository) isOfficial() bool { return r.origin == "https://"+huggingFaceHost }
func (r repository) page() string     { return r.origin + "/" + path.Join(r.kind, r.name) }
func (r repository) api() string      { return r.origin + "/api/" + cmp.Or(r.kind, "models") + "/" + r.name }

// download is the link of a file, given by its path from the top of the repository.
func (r repository) download(file string) string {
	return r.page() + "/resolve/" + url.PathEscape(r.revision) + (&url.URL{Path: "/" + file}).EscapedPath()
}

// cleaned is the link of the file that a page shows, else the link itself. Other sites have /blob/ and
// /raw/ routes too, so those are left for Resolve, which can ask.
func (r repository) cleaned(link, shown string) string {
	switch {
	case r.isListing() && isInside(shown):
		return r.download(shown)
	case !r.isListing() && r.isOfficial():
		return r.download(r.path)
	}
	return link
}

// isInside reports whether a path names a file without leaving its repository.
func isInside(file string) bool { return file != "" && path.Clean("/"+file) == "/"+file }

// folderNames are the subfolders of a repository that say which model folder their files belong in.
var folderNames = map[string]string{
	"lora": "loras", "text_encoder": "text_encoders", "clip": "text_encoders", "unet": "diffusion_models",
	"audio_encoders": "", "checkpoints": "", "clip_vision": "", "controlnet": "", "diffusion_models": "", "embeddings": "", "latent_upscale_models": "",
	"loras": "", "model_patches": "", "style_models": "", "text_encoders": "", "upscale_models": "", "vae": "",
}

// file describes a file of the repository, whose tags may be unknown.
func (r repository) file(at string, tags []string) File {
	f := File{Link: r.download(at), Name: path.Base(at)}
	if slices.Contains(tags, "lora") {
		f.Folder = "loras"
	}
	for part := range strings.SplitSeq(strings.ToLower(path.Dir(at)), "/") {
		if folder, ok := folderNames[part]; ok {
			f.Folder = cmp.Or(folder, part)
		}
	}
	return f
}

// listing is the part of GET /api/models/ORG/REPO that names files. A gated repository's is public.
type listing struct {
	Tags     []string
	Siblings []struct{ RFilename string }
}

func (c *Client) list(ctx context.Context, l Link, r repository) (said listing, err error) {
	if l.URL = r.api(); r.revision != "main" {
		l.URL += "/revision/" + url.PathEscape(r.revision)
	}
	if err = c.read(ctx, l, &said); err == nil && said.Siblings == nil {
		err = catalogue.NoFile
	}
	return said, err
}

// locateInRepository returns the file that a link names, or the one that its page lists.
func (c *Client) locateInRepository(ctx context.Context, l Link, r repository, want catalogue.ID) (File, error) {
	if r.view == "resolve" {
		f := r.file(r.path, nil)
		if f.Folder == "" && want.Folder == "" {
			said, _ := c.list(ctx, l, r) // without tags the person chooses the folder
			f = r.file(r.path, said.Tags)
		}
		f.Link = l.URL
		return f, nil
	}
	said, err := c.list(ctx, l, r)
	if err != nil {
		return File{}, err
	}
	if !r.isListing() {
		return r.file(r.path, said.Tags), nil
	}
	var files []string
	for _, s := range said.Siblings {
		if isInside(s.RFilename) && isModelFile(s.RFilename) && (r.path == "" || strings.HasPrefix(s.RFilename, r.path+"/")) {
			files = append(files, s.RFilename)
		}
	}
	switch files = narrow(files, r.path, path.Base(want.Name)); len(files) {
	case 0:
		return File{}, errNoModel
	case 1:
		return r.file(files[0], said.Tags), nil
	}
	return File{}, errSeveral(files, "Open the one you want under Files and versions, and copy the address of its page.")
}

// narrow prefers files with the wanted name, first on the page's own level. Failing that, it leaves out
// pickles that repeat a safetensors file.
func narrow(files []string, folder, name string) []string {
	if exact := path.Join(folder, name); slices.Contains(files, exact) {
		return []string{exact}
	}
	if named := only(files, func(f string) bool { return path.Base(f) == name }); len(named) > 0 {
		return named
	}
	stem := func(f string) string { return strings.TrimSuffix(f, path.Ext(f)) }
	inert := map[string]bool{}
	for _, f := range only(files, isInert) {
		inert[stem(f)] = true
	}
	return only(files, func(f string) bool {
		return isInert(f) || !inert[stem(f)] && (len(inert) == 0 || path.Ext(f) != ".bin")
	})
}

// licence has only its link if the hub does not say.
func (c *Client) licence(ctx context.Context, l Link, r repository) catalogue.Licence {
	var said struct {
		Gated any // false, "auto" or "manual"
		Card  struct {
			Kind    string `json:"license"`
			Name    string `json:"license_name"` // where the kind is "other"
			NotInEU bool   `json:"extra_gated_eu_disallowed"`
		} `json:"cardData"`
	}
	l.URL = r.api()
	_ = c.read(ctx, l, &said) // the file can be downloaded without it
	_, gated := said.Gated.(string)
	return catalogue.Licence{Name: cluster.Plain(cmp.Or(said.Card.Name, said.Card.Kind), 100), Link: r.page(), Gated: gated, NotInEU: said.Card.NotInEU}
}
