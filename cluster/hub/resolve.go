package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// File is the model file that a link leads to. Name and Folder come from outside: check them before use.
type File struct {
	Link   string // clean, and downloads the file
	Name   string
	Folder string
	Latest bool // the link names none of a model's several versions, so this is the one its page shows today
}

var (
	errNoModel  = cluster.Errorf(cluster.Invalid, "This page has no model file to download. %s", WhichLink)
	errNoName   = cluster.Errorf(cluster.Invalid, "This link doesn't say what the file is called. Enter a file name, such as grain.safetensors.")
	errNoFolder = cluster.Errorf(cluster.Invalid, "This link doesn't say what kind of model it is. Choose a folder, such as loras or checkpoints.")
)

func errSeveral(files []string, advice string) error {
	const listed = 3
	var names []string
	for _, f := range files[:min(len(files), listed)] {
		names = append(names, cluster.Plain(f, 80))
	}
	list := strings.Join(names, ", ")
	if len(files) > listed {
		list += fmt.Sprintf(" and %d more", len(files)-listed)
	}
	return cluster.Errorf(cluster.Invalid, "This page has %d model files: %s. %s", len(files), list, advice)
}

// Explain turns an error of Look into an Invalid one for the person who pasted the link.
func Explain(err error) error {
	if t := catalogue.TroubleOf(err); t != catalogue.WebPage {
		return cluster.Errorf(cluster.Invalid, "Can't use this link: %s.", t.Error())
	}
	return cluster.Errorf(cluster.Invalid, "This link opens a web page, not a model file. %s", WhichLink)
}

// Resolve follows a link as it was pasted, which may be a page, to a model file. The name and folder in
// want take precedence over the source's, and the name chooses among a page's files. Its errors are
// Invalid and say what to do. It does not check that the file can be downloaded: Look does.
func (c *Client) Resolve(ctx context.Context, l Link, want catalogue.ID) (f File, err error) {
	if l.URL, err = Clean(l.URL); err != nil {
		return File{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	if f, err = c.locate(ctx, l, want); err == nil && want.Name == "" && !isModelFile(f.Name) {
		var name string
		_, name, err = c.probe(ctx, Link{URL: f.Link, Near: l.Near, Tokens: l.Tokens}, nil)
		f.Name = cmp.Or(name, f.Name)
	}
	if _, ok := errors.AsType[catalogue.Trouble](err); ok {
		err = Explain(err)
	}
	if err != nil {
		return File{}, err
	}
	if want.Name != "" && !isModelFile(want.Name) && isModelFile(f.Name) && !strings.Contains(want.Name, ".") {
		want.Name += path.Ext(f.Name)
	}
	f.Name, f.Folder = cmp.Or(want.Name, f.Name), cmp.Or(want.Folder, f.Folder)
	switch {
	case want.Name == "" && !strings.Contains(f.Name, "."):
		return File{}, errNoName
	case f.Folder == "":
		return File{}, errNoFolder
	}
	f.Link, err = Clean(f.Link) // a listed path may be too long
	return f, err
}

// Find returns the download link of the file called name that the clean link l leads to on a hub, or ""
// if there is not exactly one.
func (c *Client) Find(ctx context.Context, l Link, name string) string {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	f, err := c.locate(ctx, l, catalogue.ID{Name: name})
	if err != nil || f.Name != name || !isHubDownload(f.Link) {
		return ""
	}
	link, _ := Clean(f.Link) // else it is too long
	return link
}

// IsPage reports whether a clean link has the form of a hub's web page, and so needs Resolve.
func IsPage(link string) bool {
	u, err := url.Parse(link)
	if err != nil || isHubDownload(link) {
		return false
	}
	if r, ok := parseRepository(link); ok && (r.isOfficial() || r.view == "tree" || r.view == "blob") {
		return true
	}
	return !isModelFile(u.Path) && (civitaiPage.MatchString(link) || isService(u.Host) && !strings.HasPrefix(u.Path, "/api/"))
}

func isHubDownload(link string) bool { return Lasts(link) || civitaiDownload.MatchString(link) }

// locate returns the file with the source's own name and folder, as far as an API tells them.
func (c *Client) locate(ctx context.Context, l Link, want catalogue.ID) (File, error) {
	u, err := url.Parse(l.URL)
	if err != nil || u.Host == "" {
		return File{}, errNotALink
	}
	direct := File{Link: l.URL, Name: baseName(u.Path)}
	if parts := civitaiDownload.FindStringSubmatch(l.URL); parts != nil {
		if want.Folder != "" && isModelFile(want.Name) {
			return direct, nil
		}
		return c.locateDownload(ctx, l, parts)
	}
	var f File
	r, inRepository := parseRepository(l.URL)
	switch page := civitaiPage.FindStringSubmatch(l.URL); {
	case page != nil && !isModelFile(u.Path):
		f, err = c.locateOnCivitai(ctx, l, page, baseName(want.Name))
	case inRepository && (r.view == "resolve" || IsPage(l.URL) || !isModelFile(u.Path)):
		f, err = c.locateInRepository(ctx, l, r, want)
	case IsPage(l.URL):
		return File{}, errNoModel
	default:
		return direct, nil
	}
	// Any server may have paths of these forms. Without a hub's API behind them, they are plain links.
	if t, ok := errors.AsType[catalogue.Trouble](err); ok && !isService(u.Host) && (!t.Passes() || !IsPage(l.URL)) {
		return direct, nil
	}
	return f, err
}

// baseName is the last element of a name from outside, "" if it has none.
func baseName(name string) string { return name[strings.LastIndexAny(name, `/\`)+1:] }

func isModelFile(name string) bool {
	return catalogue.ID{Folder: "loras", Name: "model" + path.Ext(name)}.Check() == nil
}

func isInert(name string) bool { return catalogue.ID{Name: name}.Inert() }

// only returns a new slice of the elements that keep accepts.
func only[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !keep(one) })
}
